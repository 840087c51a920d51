package peer

import (
	"bytes"
	"encoding/json"
	"slices"
)

// answer is the body of every reply to an administrative request. It holds either a redirect to the leader or the
// result.
type answer struct {
	NotLeader *NotLeader      `json:"not_leader,omitempty"`
	Result    json.RawMessage `json:"result,omitempty"`
	// Raw holds bytes that would be slow to encode as JSON. They follow the JSON after rawSeparator.
	Raw []byte `json:"-"`
}

// rawSeparator precedes answer.Raw. It never occurs in the output of json.Marshal.
var rawSeparator = []byte{'\n'}

func (a answer) encode() ([]byte, error) {
	reply, err := json.Marshal(a)
	if err != nil || len(a.Raw) == 0 {
		return reply, err
	}
	return slices.Concat(reply, rawSeparator, a.Raw), nil
}

// decodeAnswer is the inverse of answer.encode. The field Raw shares the memory of reply.
func decodeAnswer(reply []byte) (a answer, err error) {
	reply, a.Raw, _ = bytes.Cut(reply, rawSeparator)
	err = json.Unmarshal(reply, &a)
	return a, err
}

// rawResult is the result of a request together with the bytes for answer.Raw.
type rawResult struct {
	result any
	raw    []byte
}

// encodeResult returns the reply for the result of a request, which can be a rawResult.
func encodeResult(result any) (_ []byte, err error) {
	var a answer
	if r, ok := result.(rawResult); ok {
		result = r.result
		a.Raw = r.raw
	}

	a.Result, err = json.Marshal(result)
	if err != nil {
		return nil, err
	}

	return a.encode()
}
