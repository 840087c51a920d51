package auth

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	xdg "github.com/xdg-go/scram"

	"seqd/protocol/scram"
	"seqd/server"
)

// prover is a client that has started a SCRAM exchange.
type prover struct {
	t *testing.T
	*pgproto3.Frontend
	*xdg.ClientConversation
}

func (r *running) begin(secret *xdg.Client) prover {
	r.t.Helper()
	conn := r.dial()
	p := prover{r.t, pgproto3.NewFrontend(conn, conn), secret.NewConversation()}
	p.say(&pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersion30,
		Parameters:      map[string]string{"user": "joe"},
	})
	receive[*pgproto3.AuthenticationSASL](r.t, p.Frontend)
	p.say(&pgproto3.SASLInitialResponse{AuthMechanism: scram.SHA256, Data: p.step("")})

	return p
}

func (p prover) say(m pgproto3.FrontendMessage) {
	p.t.Helper()
	p.Send(m)
	if err := p.Flush(); err != nil {
		p.t.Fatal(err)
	}
}

func (p prover) step(challenge string) []byte {
	p.t.Helper()
	answer, err := p.Step(challenge)
	if err != nil {
		p.t.Fatal(err)
	}
	return []byte(answer)
}

// TestManyAtOnce simulates a login storm, as after a failover. Clients that are computing their proofs or waiting
// for a slot must all succeed, and must not be evicted by each other or by a flood of silent connections. The flood
// must produce only one log line.
func TestManyAtOnce(t *testing.T) {
	const clients = 200
	r := start(t, "host all all all scram-sha-256", "", func(c *server.Config) { c.MaxPending = clients })

	secret, err := xdg.SHA256.NewClient("", "secret", "")
	if err != nil {
		t.Fatal(err)
	}

	mute := r.dial()
	eventually(t, "the first is there", func() bool { return r.Stats().Pending == 1 })
	var provers []prover
	for range clients {
		provers = append(provers, r.begin(secret))
	}

	for range clients {
		r.dial()
	}

	e := receive[*pgproto3.ErrorResponse](t, pgproto3.NewFrontend(mute, mute))
	if e.Code != "53300" || !strings.Contains(e.Detail, "idle the longest") {
		t.Errorf("the oldest idle connection received %+v, want 53300 (too_many_connections)", e)
	}

	for _, p := range provers {
		challenge := receive[*pgproto3.AuthenticationSASLContinue](t, p.Frontend)
		p.say(&pgproto3.SASLResponse{Data: p.step(string(challenge.Data))})
		receive[*pgproto3.AuthenticationSASLFinal](t, p.Frontend)
		receive[*pgproto3.AuthenticationOk](t, p.Frontend)
	}

	if lines := strings.Count(r.logged(), "\n"); lines != 1 {
		t.Errorf("%d lines in the log", lines)
	}
}
