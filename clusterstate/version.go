package clusterstate

// Version1_RunHearsayGenOfThisVersionAgain is used by all generated cluster state. Code that was generated for another
// version of this package does not compile, and the name in the compiler's message is the remedy. Its number rises with
// each incompatible change of the names for generated code: Bind, Binding, Field and the constructors of the handles.
const Version1_RunHearsayGenOfThisVersionAgain = true
