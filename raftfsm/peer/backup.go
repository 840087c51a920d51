package peer

import (
	"context"
	"encoding/json"
)

// BackupRequest starts a backup, or requests the next part of a backup in progress.
type BackupRequest struct {
	Token uint64 `json:"token"` // Token from the previous part; 0 starts a new backup.
	// Saved, unless it is 0, returns BackupPart.Receipt instead of requesting a part. The client has then verified and
	// stored the whole backup.
	Saved uint64 `json:"saved,omitempty"`
}

// BackupPart is one chunk of a backup file.
type BackupPart struct {
	Token uint64 `json:"token"` // Token for requesting the next part; 0 if this is the last part.
	Data  []byte `json:"data"`
	// Receipt is the time of the backup in Unix seconds. Only the first part has it, and older releases omit it.
	Receipt uint64 `json:"receipt,omitempty"`
	// Stale is true in the first part if the node could not catch up with a leader. See Status.DataAtRisk.
	Stale bool `json:"stale,omitempty"`
}

// backupCall is the body of an AdminBackup call.
type backupCall struct {
	BackupRequest
	// Raw asks for BackupPart.Data in answer.Raw, because encoding it as JSON costs several times as much CPU time as
	// the rest of a backup. Releases up to 1.0.0 neither send nor obey it.
	Raw bool `json:"raw,omitempty"`
}

// serveBackup returns the result of an AdminBackup call.
func serveBackup(ctx context.Context, a Admin, body []byte) (any, error) {
	var call backupCall
	if err := decode(body, &call); err != nil {
		return nil, err
	}

	part, err := a.Backup(ctx, call.BackupRequest)
	if err != nil || !call.Raw {
		return part, err
	}

	data := part.Data
	part.Data = nil
	return rawResult{part, data}, nil
}

// Backup requests one part of a backup from the contacted node.
func (c *AdminClient) Backup(ctx context.Context, r BackupRequest) (part BackupPart, err error) {
	a, err := c.ask(ctx, AdminBackup, backupCall{BackupRequest: r, Raw: true})
	if err != nil {
		return part, err
	}

	err = json.Unmarshal(a.Result, &part)
	if len(a.Raw) > 0 {
		part.Data = a.Raw
	}

	return part, err
}
