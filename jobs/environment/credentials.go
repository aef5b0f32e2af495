package environment

import (
	"net/url"
	"strings"

	"idlegrid/jobs/lazy"
)

var (
	// urlLogin matches user:password@ in a URL, even if the password has an unescaped slash or a message has been cut short.
	urlLogin = lazy.Regexp(`(\w://)(?:[^/\s]*@|[^/\s:]*:\d*[^/\s\d][^\s]*@|[^/\s:]*:[^/\s]*…)`)
	// urlToken matches conda's /t/TOKEN in a URL.
	urlToken = lazy.Regexp(`(https?://\S+?)/t/[^/\s]+`)
)

// redact removes credentials from the URLs in text, so that they reach neither lock files nor messages.
func redact(text string) string {
	return urlToken().ReplaceAllString(urlLogin().ReplaceAllString(text, "$1"), "$1")
}

func redactAll(texts []string) []string {
	redacted := make([]string, len(texts))
	for i, text := range texts {
		redacted[i] = redact(text)
	}
	return redacted
}

// HasCredentials reports whether the URL of a channel holds a password or a token.
func (r Request) HasCredentials() bool {
	text := strings.Join(r.Channels, " ") + " " + strings.Join(r.Packages, " ")
	return redact(text) != text
}

// checkChannel refuses a malformed URL, in which credentials could not be told from the rest.
func checkChannel(channel string) error {
	if !strings.HasPrefix(channel, "http://") && !strings.HasPrefix(channel, "https://") {
		return nil
	}
	if _, err := url.Parse(channel); err != nil {
		return &SolveError{
			Spec: channel, Message: "the channel's URL is malformed",
			Hint: "percent-encode special characters in a password, such as %2F for / and %23 for #, or use micromamba auth login",
		}
	}
	return nil
}

// withCredentials restores the credentials of the requested channel that address belongs to.
func (r *resolver) withCredentials(address string) string {
	for _, channel := range r.channels {
		channel = strings.TrimSuffix(channel, "/") + "/"
		if rest, ok := strings.CutPrefix(address, redact(channel)); ok {
			return channel + rest
		}
	}
	return address
}

const loginHint = "the channel needs a valid login: run micromamba auth login HOST, or correct the one in .condarc or in the channel's URL"
