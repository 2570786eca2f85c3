package secrets

import "github.com/trentkms/trent/internal/base/effect"

// effects are those of the actions, in every protocol.
var effects = map[Action]effect.Set{
	CreateSecret:   effect.UsesKey | effect.AddsMaterial,
	DescribeSecret: effect.ReadsMetadata,
	DestroySecret:  effect.Destroys,
	GetSecretValue: effect.UsesKey | effect.ReleasesPlaintext,
	ListSecrets:    effect.ReadsMetadata,
	PutSecretValue: effect.UsesKey | effect.AddsMaterial,
	UndeleteSecret: effect.Rescues,
	UpdateSecret:   effect.ChangesRights, // a secret's state says what it may be used for
	UseSecret:      effect.UsesKey | effect.ReleasesPlaintext,
}

// Effects returns what the action allows at most.
func (a Action) Effects() effect.Set { return effects[a] }

// Lead says how the action can lead to a value that its holder may not read yet.
func (a Action) Lead() effect.Lead {
	if a == UpdateSecret {
		return effect.Nowhere // whatever the state and attributes, a value needs an action of its own
	}
	return ""
}
