// Package files benchmarks file transfer, and compares it with other programs that
// do the same work on the same disk in the same run. All are real processes, driven
// by their own commands. The time runs from the first command until the decrypted
// file is synced under its name at the receiver; its content is then compared.
//
//	s            that time, in seconds
//	cpu-s        processor time of both nodes and of all commands
//	rss-MB       the highest resident memory of any of them, in MiB
//	syncthing-s  the time of syncthing, if it is installed; syncthing-cpu-s is its processor time
//	nncp-s       the time of nncp, if it is installed
//
// With -v the steps are logged. OUTRIDER_BENCH_MIB changes the size from 1 GiB,
// and OUTRIDER_BENCH_PEERS=off leaves the other programs out. A run needs six
// times the size in disk space.
//
// The work done for each byte of a large file, and its reason:
//
//	sender     encrypted, hashed and written: the sender must keep a copy
//	           read again, from the page cache: the link has its own pace
//	link       encrypted and decrypted again: else an eavesdropper could track a chunk
//	USB drive  hashed when it is read: a corrupt chunk is then written again
//	receiver   hashed and written: the peer is not trusted
//	           decrypted on arrival: only a file that decrypts is confirmed to the sender
//	           decrypted for the reader: the store holds no plaintext
package files
