package forward

import (
	"context"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// checkFormat rejects a command that needs a newer log format version than the cluster uses. It does nothing on the
// leader. A follower must make this check itself, because the leader may run an older release that cannot even decode
// the command.
func (b *Backend) checkFormat(ctx context.Context, c engine.Command) error {
	if b.route.Load().self {
		return nil
	}

	if b.node.Format() < engine.ChecksFormat {
		c = withoutChecks(c)
	}
	return b.RequireFormat(ctx, codec.RequiredFormat(codec.Entry{Command: c}))
}

// withoutChecks returns a command without the checks, which a leader of an earlier release cannot decode. Any other
// leader needs them, even before the cluster has switched to engine.ChecksFormat, because it then checks the command
// itself.
func withoutChecks(c engine.Command) engine.Command {
	return engine.WithoutChecks(c, nil) // Only the leader adds release items.
}

// RequireFormat returns an error unless the cluster has reached the required log format version.
func (b *Backend) RequireFormat(ctx context.Context, required uint64) error {
	if required <= max(1, b.node.Format()) {
		return nil
	}

	if err := b.CatchUp(ctx); err != nil { // The leader may have just raised the format version.
		return err
	}
	if format := b.node.Format(); required > format {
		return codec.ErrOldFormat(format)
	}

	return nil
}
