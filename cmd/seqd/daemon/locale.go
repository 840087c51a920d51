package daemon

import (
	"cmp"
	"context"
	"log/slog"

	"seqd/engine"
	"seqd/engine/locale"
	"seqd/raftfsm/node"
)

// emptyCluster returns a value for node.Config.InitialState that gives the initial databases a locale.
func emptyCluster(name string) func(context.Context) (*node.State, error) {
	return func(context.Context) (*node.State, error) {
		return node.NewState(engine.NewStoreWithLocale(locale.Stored(name), locale.Stored(name))), nil
	}
}

// warnIfLocaleDiffers logs a warning if the cluster was created with a locale that behaves differently from the named
// one, if any. All locales except C behave alike.
func warnIfLocaleDiffers(name string, catalog *engine.Catalog, logger *slog.Logger) {
	_, have := catalog.InitialLocale()
	wantsC := locale.Stored(name) == ""
	if name == "" || wantsC == (have == "") {
		return
	}

	want := locale.Unicode
	if wantsC {
		want = "C"
	}

	logger.Warn("the configured locale is not the cluster's locale",
		"locale", name, "cluster_locale", cmp.Or(have, "C"),
		"hint", "the locale is set only when a cluster is created; to choose one for a new database, run "+
			"CREATE DATABASE name TEMPLATE template0 LOCALE '"+want+"'")
}
