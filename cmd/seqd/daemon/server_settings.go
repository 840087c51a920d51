package daemon

import (
	"fmt"
	"path/filepath"
	"time"

	"seqd/cmd/seqd/config"
)

// showAccess adds what SHOW tells of who gets in, and how. What is as PostgreSQL's default is left
// out, since every session keeps the list.
func showAccess(cfg *config.Serve, shown map[string]string) {
	if cfg.TLSCert != "" {
		shown["ssl"] = "on"
	}
	if cfg.AuthTimeout != time.Minute {
		shown["authentication_timeout"] = seconds(cfg.AuthTimeout)
	}
	for name, file := range map[string]string{
		"hba_file": cfg.HBAFile, "ident_file": cfg.IdentFile,
		"ssl_cert_file": cfg.TLSCert, "ssl_key_file": cfg.TLSKey, "ssl_ca_file": cfg.TLSClientCA,
	} {
		if path, err := filepath.Abs(file); file != "" && err == nil {
			shown[name] = path
		}
	}
}

// seconds writes a time as SHOW does for a setting in seconds: in the largest unit that fits.
func seconds(d time.Duration) string {
	n := int64((d + time.Second - 1) / time.Second)
	for _, unit := range []struct {
		name string
		size int64
	}{{"d", 24 * 60 * 60}, {"h", 60 * 60}, {"min", 60}} {
		if n%unit.size == 0 {
			return fmt.Sprint(n/unit.size, unit.name)
		}
	}
	return fmt.Sprint(n, "s")
}
