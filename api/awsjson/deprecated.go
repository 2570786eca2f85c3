package awsjson

// The names of the two exceptions that decoding can cause.
//
// Deprecated: use the codes of package region/fault.
const (
	NameSerialization = "SerializationException"
	NameValidation    = "ValidationException"
)
