package main

import (
	"bytes"
	"encoding/pem"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// rootsFile is the first place where Go looks for the system's CAs on Linux.
const rootsFile = "etc/ssl/certs/ca-certificates.crt"

// rootsNotice is the entry for rootsFile in thirdPartyFile. The image has only the module's data, and none of its code.
const rootsNotice = `These certificates come from the root store of Mozilla's Network Security Services
(NSS), through the Go module golang.org/x/crypto/x509roots/fallback. Their source is
the file lib/ckfw/builtins/certdata.txt at https://hg.mozilla.org/projects/nss.
It is licensed under the Mozilla Public License 2.0, https://mozilla.org/MPL/2.0/.`

// publicRoots returns the certificates of the public CAs in PEM format. They depend only on go.mod, not on the build
// machine. It omits a CA that Mozilla distrusts after some date, because the format cannot express that limit.
func publicRoots() []byte {
	var text bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}))
		}
	}

	return text.Bytes()
}
