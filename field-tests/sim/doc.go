// Package sim is a deterministic simulation test of the mesh. It runs the product's own mesh
// agent on the simulated networks of package mesh/sim, with intermittent contacts, slow links,
// crashes that lose unsynced data, wrong clocks, full disks and hostile neighbours. Everything
// derives from one seed, which gives the same event log on every machine. Start with Run.
//
// A run has two phases. In the first, faults occur and safety is checked at every step: no
// acknowledged bundle (the mesh's unit of data) is lost, delivered twice or delivered after it
// expired, a bundle is purged only after its recipient released it, and replica budgets and
// quotas hold. Then the faults end and the links heal. Within a bounded time, every unexpired
// message must arrive and the nodes' sets of bundles must be equal.
package sim
