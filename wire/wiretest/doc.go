// Package wiretest tests generated codecs against dynamicpb, protobuf's codec based on
// reflection.
//
// Each message has a generated test file with a test and a fuzz target:
//
//	func TestServiceState(t *testing.T) {
//		wiretest.Test[appv1.ServiceState](t)
//	}
//
//	func FuzzServiceState(f *testing.F) {
//		wiretest.Fuzz[appv1.ServiceState](f)
//	}
//
// Both codecs must encode a message to the same bytes, and must accept or reject the same
// input. The only exception is input beyond the limits of the generated decoder.
//
// The messages are random. A failed test prints its seed. Set the environment variable
// WIRETEST_SEED to the seed to reproduce the failure. Without it, a number in TEST_SEED_SHIFT is the
// seed. That variable also sets the seeds of sim.Seeds.
package wiretest
