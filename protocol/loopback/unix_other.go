//go:build !linux && !darwin

package loopback

func unixPeerUser(int) (User, error) { return 0, ErrUnknown }

func sharesNetwork(int) error { return ErrUnknown }
