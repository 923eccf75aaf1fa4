package replica

// Version2_RunHearsayGenOfThisVersionAgain is used by all generated replicas. A
// replica that was generated for another version of this package does not
// compile, and the name in the compiler's message is the remedy. Its number
// rises with each incompatible change of this package or of package state.
const Version2_RunHearsayGenOfThisVersionAgain = true
