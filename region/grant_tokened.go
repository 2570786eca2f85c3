package region

// Tokened is an Input with grant tokens.
type Tokened interface {
	// Tokens returns the tokens of the request, at most ten.
	Tokens() []string
}

// GrantTokens is the member of an input that takes grant tokens: embedding it makes the input [Tokened].
type GrantTokens struct {
	List []string `wire:"GrantTokens,hidden" is:"GrantTokenList"`
}

// Tokens implements Tokened.
func (t *GrantTokens) Tokens() []string { return t.List }

// Tokens implements Tokened. A token of RetireGrant is the only one that does something.
func (in *RetireGrantInput) Tokens() []string {
	if !in.GrantToken.Set {
		return nil
	}
	return []string{in.GrantToken.Value}
}
