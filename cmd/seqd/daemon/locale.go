package daemon

import (
	"cmp"
	"context"
	"log/slog"

	"seqd/engine"
	"seqd/engine/locale"
	"seqd/raftfsm/node"
)

// emptyCluster returns a value for node.Config.InitialState that gives the initial databases a locale. They get the
// same LC_COLLATE and LC_CTYPE as from CREATE DATABASE, so their copies need no warning. It logs the warnings once.
func emptyCluster(name string, logger *slog.Logger) func(context.Context) (*node.State, error) {
	return func(context.Context) (*node.State, error) {
		collate, sorts := locale.Collate(name)
		ctype, converts := locale.Ctype(name)
		if !sorts {
			logger.Info("strings are sorted by code point, not by the rules of the locale", "locale", name)
		}
		if !converts {
			logger.Warn("the case conversion of the locale is not supported", "locale", name, "lc_ctype", ctype)
		}

		return node.NewState(engine.NewStoreWithLocale(collate, ctype)), nil
	}
}

// warnIfLocaleDiffers logs a warning if the cluster was created with another locale than the named one, if any.
func warnIfLocaleDiffers(name string, catalog *engine.Catalog, logger *slog.Logger) {
	_, have := catalog.InitialLocale()
	if want, _ := locale.Ctype(name); name != "" && !locale.Equal(want, have) {
		logger.Warn("the configured locale is not the cluster's locale",
			"locale", name, "cluster_locale", cmp.Or(have, "C"),
			"hint", "the locale is set only when a cluster is created; to use it in a new database, run "+
				"CREATE DATABASE name TEMPLATE template0 LC_CTYPE '"+cmp.Or(want, "C")+"'")
	}
}
