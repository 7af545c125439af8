// Package files measures how fast files arrive, beside other programs that do
// the same work on the same disk in the same run. All are real processes, driven
// by their own commands. The clock runs from the first command until the plain
// file lies under its name at the receiver, synced; then it is compared.
//
//	s            that time, in seconds
//	cpu-s        processor time of both nodes and of all commands
//	rss-MB       the most resident memory that one of them had meanwhile, in MiB
//	syncthing-s  the time of syncthing, if it is installed
//	nncp-s       the time of nncp, if it is installed
//
// With -v the steps are told. OUTRIDER_BENCH_MIB sets another size than 1 GiB,
// and OUTRIDER_BENCH_PEERS=off leaves the other programs out. A run needs six
// times the size on the disk.
//
// What is done to each byte of a large file, and why:
//
//	sender    sealed, hashed and written: it keeps custody
//	          read meanwhile, from the page cache: the link has its own pace
//	link      sealed and opened once more: else a listener could follow a leaf
//	stick     hashed when it is read: a rotten leaf is then given to it again
//	receiver  hashed and written: the neighbour may lie
//	          opened as it arrives: the sender is told only of a file that opens
//	          opened for the reader: no plain byte lies in the store
package files
