// Package savedtest opens the data that each release has saved, with today's code. It has only tests.
//
// Each archive in testdata was written by make save-release, whose code is in package e2e. Its keys belong to a throw-away grid.
//
//	facts.json        the moment of saving, and the IDs, addresses and tokens
//	coordinator/      a stopped coordinator's state
//	agent1/, agent2/  two stopped agents' states, with checkpoints
//	backup.tar        a backup of the running coordinator
//	alice/            a submitter's login; olivia is an operator, and bob is revoked
//	project/, cache/  alice's jobs, results folders and reuse cache
//	python/           named maps, which the Python package's tests/saved_releases.py opens
//
// The coordinator, the agents and gridctl run in a synctest bubble whose clock is set to the moment of saving, so the real date
// does not matter. Their network is simulated. Units run in the real executor.
package savedtest
