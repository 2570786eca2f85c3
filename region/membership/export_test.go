package membership

// What the tests of this package need from its inside. They are in a package of their own, because the nodes that they run import this one.
var (
	IssueCertificate = (*Members).issue
	OpenAuthority    = (*Members).openAuthority
	WrappedFor       = wrappedFor
	Settled          = (*Members).settled
	KeepCertificate  = (*Members).keepCertificate
	KeepPlace        = (*Members).keepPlace
	Lost             = (*Members).lost
	RotationStep     = (*Members).rotationStep
	FetchDomain      = (*Members).fetchDomain
	Take             = (*Joining).take
)

// Announcement is what a node tells of itself.
type Announcement = announcement

// Wake makes Keep look for work.
func Wake(m *Members) { m.wake.Wake() }

// The messages of a join.
type (
	JoinRequest = joinRequest
	JoinAnswer  = joinAnswer
)

// SaveWith sets how certificates are saved, as Keep does.
func SaveWith(m *Members, save saveFunc) { m.save = save }
