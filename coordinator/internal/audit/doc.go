// Package audit writes and reads the coordinator's audit log: JSON lines that record who did what.
//
//	calls, web UI ───────────────▶ Log ──▶ files in the state folder ──▶ Read
//	records, reports ─▶ Follower ──┘  └──▶ the coordinator's normal log
//
// Events are kept in four streams, each with its own share of the disk space, so that a flood in one deletes nothing of another.
// The files are the only state: Open reads them to learn which events are logged already.
//
// The log must not show when a PC was on or in use. Never add an event for something that an agent does by itself, such as
// renewing its certificate or checking in, nor a time or a count of interruptions to a Machine.
package audit
