package function

import "seqd/server/sql/pgtypes"

func init() {
	register(map[string]Func{
		"pg_notify": notify,
		"pg_notification_queue_usage": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewFloat(s.Host().NotificationQueueUsage()), nil
		},
	})

	registerSets(map[string]SetFunc{
		"pg_listening_channels": func(s Session, _ *Call, _ []Value) (Set, error) {
			names := s.ListeningChannels()
			list := make([]Value, len(names))
			for i, name := range names {
				list[i] = pgtypes.NewText(name)
			}
			return fromList(list, nil)
		},
	})
}

// notify implements pg_notify, which treats NULL as an empty string.
func notify(s Session, _ *Call, a []Value) (Value, error) {
	text := func(v Value) string {
		if v.IsNull() {
			return ""
		}
		return v.Text()
	}

	return pgtypes.NewText(""), s.Notify(text(a[0]), text(a[1]))
}
