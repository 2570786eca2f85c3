package config

import "errors"

func (l *Listener) checkLegacyTLS() error {
	switch {
	case !l.LegacyTLS:
	case l.Serves != ServesKMIP:
		return errors.New("tls_legacy is for listeners of KMIP (serves = \"kmip\")")
	case l.MinVersion != "1.2":
		return errors.New("tls_legacy is for clients of TLS 1.2, which tls_min_version excludes")
	}
	return nil
}
