package values

import (
	"testing"

	"seqd/engine"
)

func TestQuotasOfDroppedRolesAreRemoved(t *testing.T) {
	var quotas Quotas
	c := engine.NewCatalog()
	kept := quotas.ForRole(c, engine.BootstrapSuperuser)

	for dropped := range engine.OID(1000) {
		quotas.ForRole(c, 20000+dropped)
	}

	if len(quotas.of) > 10 || quotas.ForRole(c, engine.BootstrapSuperuser) != kept {
		t.Errorf("%d quotas, or that of an existing role was replaced", len(quotas.of))
	}
}
