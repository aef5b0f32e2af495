// Package confidential encrypts the jobs of a group. All encryption uses the age format.
//
// Each job has its own Key. Encrypt turns a built job into one whose manifest keeps only the fields that scheduling needs, and whose
// inputs are numbered ciphertexts. Its program blob holds the key, the real manifest and the map from real blobs to ciphertexts,
// encrypted for the Ed25519 keys of the group's machines and the submitter. Open reverses this. Neither needs a key server.
//
// Stewards, holders and the coordinator treat the encrypted job like any other. Members encrypt packs, checkpoints and failure
// messages with the job's key. Age does not authenticate senders, so the key's recipient is as secret as the key.
package confidential
