package wire

// Version2_RunHearsayGenOfThisVersionAgain is used by all generated code. A change that
// breaks generated code increments the number in the name. Older code then does not
// compile, and the error of the compiler contains the remedy.
const Version2_RunHearsayGenOfThisVersionAgain = true
