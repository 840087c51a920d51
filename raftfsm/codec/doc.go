// Package codec encodes and decodes Raft log entries, snapshots and backups. All formats are versioned and
// checksummed. Encoding is deterministic, and decoding arbitrary input returns a value or an error without
// panicking.
//
// A log entry has this layout:
//
//	format version   1 byte    the oldest format that can represent the entry, see FormatOf
//	type             1 byte    the type number of a message below; the high bit means "may be skipped"
//	body             protobuf  message Entry
//	checksum         4 bytes   CRC-32C of all preceding bytes, little endian
//
// The body uses the protobuf wire format. The code is written by hand with protowire, so that messages decode
// directly into the engine's types and fields are always written in the same order. An unknown field is an error,
// because a replica that ignored it would diverge from the replicas that apply it. The exception is field numbers
// of 1000 and above, which may be skipped. Scalar fields with a zero value are omitted. Field numbers are never
// reused.
//
//	message Entry        { uint64 term = 1; Request request = 2; bytes command = 3; Lease lease = 4;
//	                       uint64 join = 5 /* since format 3 */; }
//	message Request      { uint64 gateway = 1; uint64 counter = 2; uint64 ack_below = 3; }
//	message Lease        { bytes holder = 1; bytes boot = 2; uint64 millis = 3; uint64 asked = 4; }
//
//	message Reserve      { repeated ReserveItem items = 1; }            // type 1
//	message ReserveItem  { uint32 database = 1; uint32 sequence = 2; uint64 epoch = 3; uint64 count = 4; }
//	message Release      { repeated ReleaseItem items = 1; }            // type 2
//	message ReleaseItem  { uint32 database = 1; uint32 sequence = 2; uint64 epoch = 3; State state = 4; }
//	message SetVal       { uint32 database = 1; uint32 sequence = 2; State state = 3; }  // type 3
//	message Commit       { uint32 database = 1; repeated Write writes = 2;               // type 4
//	                       repeated ReleaseItem exact = 3 /* since format 3 */;
//	                       repeated ChangeRows rows = 4; repeated Notification notifications = 5;
//	                       uint64 sender = 6 /* since format 4 */; uint64 ticket = 7 /* since format 5 */;
//	                       repeated ChangeKeys keys = 8; bool clear_keys = 9; bytes key_seed = 10;
//	                       sint64 key_room = 11 /* since format 7 */; }
//	message ChangeRows   { uint32 table = 1; uint64 expect = 2; bool touch = 3; bool clear = 4;
//	                       bytes delete = 5 /* varints */; repeated Row put = 6; uint64 relied = 7;
//	                       bool locked = 8 /* since format 5 */; }  // since format 4
//	message Row          { uint32 number = 1; bytes values = 2; uint64 origin = 3 /* since format 5 */; }
//	message Notification { bytes channel = 1; bytes payload = 2; }  // since format 4
//	message Write        { oneof { PutSequence put_sequence = 1; DropSequence drop_sequence = 2;
//	                       Put put = 3; Drop drop = 4 /* since format 2 */; } }
//	message PutSequence  { Sequence sequence = 1; uint64 expect = 2; State position = 3; uint64 expect_serial = 4;
//	                       uint32 move = 5; State from = 6; bool log_anew = 7 /* since format 3 */; }
//	message DropSequence { uint32 oid = 1; uint64 expect = 2; }
//	                                                                    // type 5: a lease without a command
//	message PutMember    { bytes id = 1; bytes address = 2; uint64 version = 3; bool voter = 4; bool gone = 5; }  // type 6
//	message SkipAll      { uint64 steps = 1;                            // type 7, since format 2
//	                       uint64 offline_cache = 2 /* since format 9 */; }
//	message Format       { uint64 format = 1; }                         // type 8, since format 2
//	message CreateDatabase { DatabaseInfo database = 1; uint32 template = 2; repeated ReleaseItem exact = 3; }  // type 9, since format 2
//	message DropDatabase { uint32 oid = 1; uint64 expect = 2; }         // type 10, since format 2
//	message Recheck      { }                                            // type 12, since format 3
//	message Chunk        { uint64 id = 1; repeated Write writes = 2;
//	                       repeated ChangeRows rows = 3 /* since format 4 */;
//	                       repeated ChangeKeys keys = 4 /* since format 7 */; }  // type 13, since format 3
//	message Allocate     { … }                                          // type 14, since format 7; see keys.go
//	message Tick         { }                                            // type 15, since format 7
//	message OfflineConfirmed { repeated uint64 index = 1; }             // type 16, since format 9
//
//	message Put          { Object object = 1; uint64 expect = 2; }
//	message Drop         { Key key = 1; uint64 expect = 2; }
//	message Key          { uint32 class = 1; uint32 oid = 2; uint32 second = 3; sint32 sub = 4; bytes provider = 5; }
//	message Object       { oneof { Role role = 1; Membership membership = 2; Setting setting = 3; DatabaseInfo database = 4;
//	                       Schema schema = 5; Sequence sequence = 6; Table table = 7; Index index = 8;
//	                       DefaultACL default_acl = 9; Comment comment = 10; SecurityLabel label = 11;
//	                       Type type = 12 /* since format 4 */; Function function = 13 /* since format 8 */; } }
//
// The messages in Object have the same fields as the corresponding engine types. Their field numbers are defined by
// the append functions, such as appendRole. Since format 5, a Table may contain a View, and since format 8
// it may contain Triggers.
//
//	message State        { sint64 last_value = 1; sint64 log_count = 2; bool is_called = 3; }
//	message Params       { uint32 type = 1; sint64 start = 2; sint64 increment = 3; sint64 min = 4;
//	                       sint64 max = 5; sint64 cache = 6; bool cycle = 7; }
//	message Sequence     { uint32 oid = 1; uint32 schema = 2; bytes name = 3; uint32 owner = 4;
//	                       uint32 persistence = 5; Params params = 6; uint64 version = 7;
//	                       uint32 order = 8; ACL acl = 9; OwnedBy owned_by = 10 /* since format 2 */;
//	                       LabelOptions options = 11 /* since format 7 */; }
//
// See WriteSnapshot and WriteBackup for the snapshot and backup formats.
package codec
