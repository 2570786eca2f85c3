// Package servicequotas is the reading part of Service Quotas, for the service kms and the caller's
// account. It shows what the operator has set, and changes nothing.
package servicequotas

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// Source returns the quotas of an account, and for "" those of accounts without quotas of their own.
type Source func(ctx context.Context, account string) (operator.ShownQuotas, error)

// API returns the table of operations.
func API(source Source) *jsonapi.API {
	applied, defaults := view{source, true}, view{source, false}
	return &jsonapi.API{
		Target: "ServiceQuotasV20190624.", Service: "servicequotas", Source: "servicequotas.amazonaws.com", Rate: 10,
		Operations: map[string]*jsonapi.Operation{
			"ListServices":                jsonapi.Define(listServices).With(effect.ReadsMetadata),
			"ListServiceQuotas":           jsonapi.Define(applied.list, "ServiceCode", "QuotaCode").With(effect.ReadsMetadata),
			"ListAWSDefaultServiceQuotas": jsonapi.Define(defaults.list, "ServiceCode").With(effect.ReadsMetadata),
			"GetServiceQuota":             jsonapi.Define(applied.get, "ServiceCode", "QuotaCode").With(effect.ReadsMetadata),
			"GetAWSDefaultServiceQuota":   jsonapi.Define(defaults.get, "ServiceCode", "QuotaCode").With(effect.ReadsMetadata),
		},
	}
}

// awsCodes are AWS's codes of quotas, as far as programs that name them confirm them.
var awsCodes = map[string]string{
	"KMS keys":            "L-C2F1777E",
	"Aliases per KMS key": "L-340F62FB",
	"Grants per KMS key":  "L-D594A657",

	"Cryptographic operations (symmetric) request rate":   "L-6E3AF000",
	"Cryptographic operations (RSA) request rate":         "L-2AC98190",
	"Cryptographic operations (ECC and SM2) request rate": "L-DC14942D",

	"CreateAlias request rate":               "L-F7504F73",
	"CreateCustomKeyStore request rate":      "L-08932E37",
	"CreateGrant request rate":               "L-0428A42E",
	"CreateKey request rate":                 "L-32B67F4A",
	"DeleteAlias request rate":               "L-1F75ADD1",
	"DeleteCustomKeyStore request rate":      "L-E99520CB",
	"DeleteImportedKeyMaterial request rate": "L-1233BF9B",
	"DescribeCustomKeyStores request rate":   "L-E20AA94C",
	"DescribeKey request rate":               "L-FAE8F084",
	"DisableKey request rate":                "L-6B8C93BD",
}

// codeOf returns AWS's code of a quota, or else one that is made of its name.
func codeOf(name string) string {
	if code, ok := awsCodes[name]; ok {
		return code
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("T-%X", sum[:4])
}

type service struct {
	Code string `wire:"ServiceCode"`
	Name string `wire:"ServiceName"`
}

var kms = service{"kms", "AWS Key Management Service (AWS KMS)"}

type listServicesOutput struct {
	Services []service `wire:"Services"`
}

func listServices(context.Context, *region.Call, *struct{}) (*listServicesOutput, error) {
	return &listServicesOutput{[]service{kms}}, nil
}

type period struct {
	Value int32  `wire:"PeriodValue"`
	Unit  string `wire:"PeriodUnit"`
}

type quota struct {
	Service    service `wire:",inline"`
	ARN        string  `wire:"QuotaArn"`
	Code       string  `wire:"QuotaCode"`
	Name       string  `wire:"QuotaName"`
	Value      float64 `wire:"Value"`
	Unit       string  `wire:"Unit"`
	Adjustable bool    `wire:"Adjustable"`
	Global     bool    `wire:"GlobalQuota"`
	Period     *period `wire:"Period"`
	Level      string  `wire:"QuotaAppliedAtLevel"`
}

// view is the quotas of the caller, or the region's defaults.
type view struct {
	source  Source
	applied bool
}

var errNoSuchResource = &jsonapi.Error{
	Name: "NoSuchResourceException", Message: "There is no such quota. Trent has those of the service kms; a request rate without a limit is not among them.",
}

// quotas returns the quotas in the order of their codes: all, or the one with a code.
func (v view) quotas(ctx context.Context, c *region.Call, serviceCode, code string) ([]quota, error) {
	account, r := "", c.State.Region()
	if v.applied {
		account = c.Caller.Account
	}
	shown, err := v.source(ctx, account)
	if err != nil {
		return nil, err
	}
	var list []quota
	for _, s := range shown.Quotas {
		q := quota{Service: kms, Code: codeOf(s.QuotaName), Name: s.QuotaName, Value: s.Value, Unit: s.Unit, Adjustable: s.Adjustable, Level: "ACCOUNT"}
		q.ARN = fmt.Sprintf("arn:%s:servicequotas:%s:%s:kms/%s", r.Partition, r.Name, account, q.Code)
		if strings.HasSuffix(q.Name, " request rate") {
			q.Period = &period{1, "SECOND"}
		}
		if serviceCode == kms.Code && (code == "" || code == q.Code) {
			list = append(list, q)
		}
	}
	if len(list) == 0 {
		return nil, errNoSuchResource
	}
	slices.SortFunc(list, func(a, b quota) int { return strings.Compare(a.Code, b.Code) })
	return list, nil
}

type getInput struct {
	ServiceCode string `wire:"ServiceCode,required" len:"1..63"`
	QuotaCode   string `wire:"QuotaCode,required" len:"1..128"`
}

type getOutput struct {
	Quota quota `wire:"Quota"`
}

func (v view) get(ctx context.Context, c *region.Call, in *getInput) (*getOutput, error) {
	list, err := v.quotas(ctx, c, in.ServiceCode, in.QuotaCode)
	if err != nil {
		return nil, err
	}
	return &getOutput{list[0]}, nil
}

type listInput struct {
	ServiceCode string            `wire:"ServiceCode,required" len:"1..63"`
	QuotaCode   shape.Opt[string] `wire:"QuotaCode" len:"1..128"`
	Level       shape.Opt[string] `wire:"QuotaAppliedAtLevel" pattern:"^(ACCOUNT|RESOURCE|ALL)$"`
	MaxResults  shape.Opt[int32]  `wire:"MaxResults" range:"1..100"`
	NextToken   shape.Opt[string] `wire:"NextToken" len:"0..2048"`
}

type listOutput struct {
	NextToken shape.Opt[string] `wire:"NextToken"`
	Quotas    []quota           `wire:"Quotas"`
}

func (v view) list(ctx context.Context, c *region.Call, in *listInput) (*listOutput, error) {
	after, err := hex.DecodeString(in.NextToken.Value)
	if err != nil {
		return nil, &jsonapi.Error{Name: "InvalidPaginationTokenException", Message: "The NextToken is not valid."}
	}
	list, err := v.quotas(ctx, c, in.ServiceCode, in.QuotaCode.Value)
	if err != nil {
		return nil, err
	}
	out := &listOutput{Quotas: slices.DeleteFunc(list, func(q quota) bool { return q.Code <= string(after) || in.Level.Value == "RESOURCE" })}
	if n := int(in.MaxResults.Or(100)); len(out.Quotas) > n {
		out.Quotas = out.Quotas[:n]
		out.NextToken = shape.Opt[string]{Value: hex.EncodeToString([]byte(out.Quotas[n-1].Code)), Set: true}
	}
	return out, nil
}
