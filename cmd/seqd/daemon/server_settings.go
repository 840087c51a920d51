package daemon

import (
	"fmt"
	"path/filepath"
	"time"

	"seqd/cmd/seqd/config"
)

// showAccess adds the authentication and TLS settings to the given map of values that SHOW reports. It omits values
// that equal PostgreSQL's defaults, to save memory in every session.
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

// seconds formats d as SHOW does for a setting in seconds: rounded up, in the largest unit that divides it evenly.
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
