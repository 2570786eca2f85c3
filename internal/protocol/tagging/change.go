package tagging

import (
	"context"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/shape"
)

type tagResourcesInput struct {
	ARNs []string                `wire:"ResourceARNList,required" size:"1..20" len:"1..1011"`
	Tags shape.EncryptionContext `wire:"Tags,required"` // the one map of texts that shapes have
}

type untagResourcesInput struct {
	ARNs []string `wire:"ResourceARNList,required" size:"1..20" len:"1..1011"`
	Keys []string `wire:"TagKeys,required" size:"1..50" len:"1..128"`
}

type failure struct {
	StatusCode              int
	ErrorCode, ErrorMessage string
}

type changeOutput struct {
	FailedResourcesMap map[string]failure
}

func tagResources(ctx context.Context, kms jsonapi.KMS, in *tagResourcesInput) (*changeOutput, error) {
	if in.Tags.Len() < 1 || in.Tags.Len() > 50 {
		return nil, invalid("Tags must have between 1 and 50 entries.")
	}
	var tags []region.Tag
	for key, value := range in.Tags.Pairs() {
		tags = append(tags, region.Tag{TagKey: key, TagValue: value})
	}
	return changeEach(ctx, kms, "TagResource", in.ARNs, func(key string) region.Input {
		return &region.TagResourceInput{KeyID: key, Tags: slices.Clone(tags)}
	})
}

func untagResources(ctx context.Context, kms jsonapi.KMS, in *untagResourcesInput) (*changeOutput, error) {
	return changeEach(ctx, kms, "UntagResource", in.ARNs, func(key string) region.Input {
		return &region.UntagResourceInput{KeyID: key, TagKeys: slices.Clone(in.Keys)}
	})
}

// changeEach calls an operation of KMS for each key. As at AWS, the call succeeds and lists what has failed.
func changeEach(ctx context.Context, kms jsonapi.KMS, operation string, arns []string, input func(key string) region.Input) (*changeOutput, error) {
	out, keys := &changeOutput{map[string]failure{}}, []string{}
	for _, text := range slices.Compact(slices.Sorted(slices.Values(arns))) {
		switch a, ok := arn.Parse(text); {
		case !ok:
			return nil, invalid("%s is not a valid AmazonResourceName (ARN)", text)
		case a.Service != "kms" || !strings.HasPrefix(a.Resource, "key/"):
			out.FailedResourcesMap[text] = failure{400, "InvalidParameterException", "Unrecognized service or resource type for tagging"}
		default:
			keys = append(keys, text)
		}
	}
	for _, key := range keys {
		if f := kms(ctx, operation, input(key)); f != nil {
			out.FailedResourcesMap[key] = failure{f.Code.HTTPStatus(), f.Code.Name(), f.Message}
		}
	}
	return out, nil
}
