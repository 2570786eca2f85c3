package node

import (
	"log/slog"
	"os"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/terminal"
)

// NewLogger makes the operator's log.
func NewLogger(c *config.Log) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.Level)) // checked with the configuration
	opts := &slog.HandlerOptions{Level: level}
	out := &terminal.Display{To: os.Stderr}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(out, opts))
	}
	return slog.New(slog.NewTextHandler(out, opts))
}

// NewLoggerFrom is NewLogger with another default level. A command that runs a node for a moment
// uses it to leave out what a node reports at every start.
func NewLoggerFrom(level string, c *config.Log) *slog.Logger {
	quiet := *c
	if quiet.Level == "info" {
		quiet.Level = level
	}
	return NewLogger(&quiet)
}
