package api_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// documentsIn reads the documents of a folder by their names.
func documentsIn(t *testing.T, folder string) map[string]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata/awsaccount", folder, "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatal(folder, err)
	}
	all := make(map[string]string)
	for _, file := range files {
		all[strings.TrimSuffix(filepath.Base(file), ".json")] = string(testutil.Must(os.ReadFile(file))(t))
	}
	return all
}

// TestAccountFromAWS: the policies of an account that uses AWS's services are accepted unchanged, and returned unchanged.
func TestAccountFromAWS(t *testing.T) {
	l := newGrantLab(t)
	ctx, c := t.Context(), l.root(owner)
	for _, service := range []string{"autoscaling", "eks-nodegroup", "eks", "guardduty", "malware-protection.guardduty"} {
		testutil.Must(c.iam.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String(service + ".amazonaws.com")}))(t)
	}
	testutil.Must(c.iam.CreateOpenIDConnectProvider(ctx, &iam.CreateOpenIDConnectProviderInput{
		Url: aws.String("https://oidc.eks.us-east-1.amazonaws.com/id/EXAMPLED539D4633E53DE1B71EXAMPLE"), ClientIDList: []string{"sts.amazonaws.com"},
	}))(t)
	for name, document := range documentsIn(t, "roles") {
		in := &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: &document}
		if name == "eks-cluster" {
			in.Path = aws.String("/eks/")
		}
		if _, err := c.iam.CreateRole(ctx, in); err != nil {
			t.Errorf("role %s: %v", name, err)
		}
	}
	for role, managed := range map[string][]string{
		"eks-cluster": {"AmazonEKSClusterPolicy"}, "eks-node": {"AmazonEKSWorkerNodePolicy", "AmazonEKS_CNI_Policy", "AmazonEC2ContainerRegistryReadOnly", "CloudWatchAgentServerPolicy"},
		"ebs-csi": {"service-role/AmazonEBSCSIDriverPolicy"}, "edge-function": {"service-role/AWSLambdaBasicExecutionRole"},
	} {
		for _, name := range managed {
			if _, err := c.iam.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: &role, PolicyArn: aws.String("arn:aws:iam::aws:policy/" + name)}); err != nil {
				t.Errorf("%s of %s: %v", name, role, err)
			}
		}
	}
	for name, document := range documentsIn(t, "policies") {
		made, err := c.iam.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: &name, PolicyDocument: &document})
		if err != nil {
			t.Errorf("policy %s: %v", name, err)
			continue
		}
		testutil.Must(c.iam.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: &name, PolicyArn: made.Policy.Arn}))(t)
	}
	for name, document := range documentsIn(t, "keys") {
		made, err := c.kms.CreateKey(ctx, &kms.CreateKeyInput{Policy: &document, Description: &name})
		if err != nil {
			t.Errorf("key %s: %v", name, err)
			continue
		}
		if got := testutil.Must(c.kms.GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: made.KeyMetadata.KeyId}))(t); *got.Policy != document {
			t.Errorf("the policy of key %s has changed: %s", name, *got.Policy)
		}
	}
}
