package clusterstate

// Version2_RunHearsayGenOfThisVersionAgain is referenced by all generated cluster state, so that code generated for an
// incompatible version fails to compile with an error that names the remedy. The number increases with each
// incompatible change to Bind, Binding, Field or the handle constructors.
const Version2_RunHearsayGenOfThisVersionAgain = true
