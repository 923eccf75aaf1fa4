package daemon

import (
	"context"
	"os"
	"strconv"
)

// isSystemService reports whether this process is the main one of a unit of systemd 248 or later. The units of a user do not count.
func (o *Options) isSystemService() bool {
	return o.Variable("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) && o.Variable("MANAGERPID") == ""
}

// notifyStarted tells systemd that the agent serves its admin API, so that "systemctl start" fails if the agent does. It does
// not wait for the join, because the other hosts may boot much later.
func (a *Daemon) notifyStarted(ctx context.Context) {
	socket := a.Variable("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	conn, err := a.Host.Dial(ctx, "unixgram", socket)
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte("READY=1"))
	}
	if err != nil {
		a.log.Warn("systemd was not told of the start: let the agent reach NOTIFY_SOCKET, or give its unit Type=simple", "error", err)
	}
}
