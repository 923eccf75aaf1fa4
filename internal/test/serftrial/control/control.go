package control

// Verb is the kind of a command.
type Verb string

// The commands. The member answers each with one report of the kind [Done].
const (
	Join       Verb = "join"    // joins the member at the address in the argument
	Leave      Verb = "leave"   // leaves gracefully
	Chatter    Verb = "chatter" // sends two user events a second from now on
	Flush      Verb = "flush"   // only writes the reports that wait in the buffer
	CountAlive Verb = "alive"   // answers with the number of members that serf shows as alive, and describes the others in Member
	CPU        Verb = "cpu"     // answers with the CPU time of the process, in nanoseconds
	Heap       Verb = "heap"    // collects garbage, and answers with the bytes of the heap
	InstallKey Verb = "install" // installs the key in the argument on all members
	UseKey     Verb = "use"     // makes it their primary key
	RemoveKey  Verb = "remove"  // removes it
	ListKeys   Verb = "keys"    // answers with the keys that any member has, sorted, in Text
)

// Command is a line of the standard input.
type Command struct {
	Verb     Verb
	Argument string `json:",omitempty"`
}

// Kind is the kind of a report.
type Kind string

// The reports.
const (
	Done     Kind = "done"     // a command has ended, or the start of serf
	Logged   Kind = "log"      // serf or the library below it has logged Text
	Sent     Kind = "sent"     // this process has sent the user event Text
	Received Kind = "received" // serf has delivered the user event Text
	Joined   Kind = "joined"   // serf reports that Member has joined
	Updated  Kind = "updated"  // serf reports that Member has changed
	Left     Kind = "left"     // serf reports that Member has left
	Failed   Kind = "failed"   // serf reports that Member has failed
)

// Report is a line of the standard output.
type Report struct {
	Kind Kind
	// At is the time of the event in the reporting process, in nanoseconds since 1970.
	At   int64
	Text string `json:",omitempty"`

	// Member and Address describe the member that has joined, changed, left or failed.
	Member  string `json:",omitempty"`
	Address string `json:",omitempty"`

	// Began, Number and Error are the start and the result of a command.
	Began  int64  `json:",omitempty"`
	Number int64  `json:",omitempty"`
	Error  string `json:",omitempty"`
}
