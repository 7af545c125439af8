package rtc

import (
	"log/slog"

	"github.com/pion/logging"
)

// loggers adapts the node's logger for pion. Pion's messages contain addresses and parts of session
// descriptions, so only the scope and the format string are logged, never the arguments, and only
// at debug level.
type loggers struct{ log *slog.Logger }

func (l loggers) NewLogger(scope string) logging.LeveledLogger { return pionLogger{l.log, scope} }

type pionLogger struct {
	log   *slog.Logger
	scope string
}

func (l pionLogger) logPattern(pattern string) {
	l.log.Debug("rtc: library", "scope", l.scope, "err", pattern)
}

func (l pionLogger) Trace(string)              {}
func (l pionLogger) Tracef(string, ...any)     {}
func (l pionLogger) Debug(string)              {}
func (l pionLogger) Debugf(string, ...any)     {}
func (l pionLogger) Info(string)               {}
func (l pionLogger) Infof(string, ...any)      {}
func (l pionLogger) Warn(string)               { l.logPattern("warning") }
func (l pionLogger) Warnf(p string, _ ...any)  { l.logPattern(p) }
func (l pionLogger) Error(string)              { l.logPattern("error") }
func (l pionLogger) Errorf(p string, _ ...any) { l.logPattern(p) }
