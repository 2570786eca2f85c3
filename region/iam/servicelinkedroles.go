package iam

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// Service-linked roles: the roles that services of AWS make for themselves in an account. Key policies name them, so they must exist. Only their
// service can assume them or change what they may do; tags and description are the account's.

const (
	linkedPath   = "/aws-service-role/"
	linkedPrefix = "AWSServiceRoleFor"
)

// linkedRoles are the services for which roles are made most, with the ends of the roles' names. AWS publishes the names in the documentation of
// each service.
var linkedRoles = map[string]string{
	"access-analyzer": "AccessAnalyzer", "agentless.inspector2": "AmazonInspector2Agentless", "airflow": "AmazonMWAA",
	"apidestinations.events": "AmazonEventBridgeApiDestinations", "apprunner": "AppRunner", "autoscaling": "AutoScaling", "backup": "Backup",
	"batch": "Batch", "cassandra.application-autoscaling": "ApplicationAutoScaling_CassandraTable",
	"cks.kms": "KeyManagementServiceCustomKeyStores", "cloudhsm": "CloudHSM", "cloudtrail": "CloudTrail",
	"codestar-notifications": "CodeStarNotifications", "cognito-idp": "AmazonCognitoIdp", "compute-optimizer": "ComputeOptimizer",
	"config": "Config", "config-conforms": "ConfigConforms",
	"custom-resource.application-autoscaling": "ApplicationAutoScaling_CustomResource", "dax": "DAX", "delivery.logs": "LogDelivery",
	"detective": "Detective", "dynamodb.application-autoscaling": "ApplicationAutoScaling_DynamoDBTable",
	"ec2.application-autoscaling": "ApplicationAutoScaling_EC2SpotFleetRequest", "ec2fleet": "EC2Fleet", "ecs": "ECS",
	"ecs.application-autoscaling": "ApplicationAutoScaling_ECSService", "eks": "AmazonEKS", "eks-fargate": "AmazonEKSForFargate",
	"eks-nodegroup": "AmazonEKSNodegroup", "elasticache": "ElastiCache",
	"elasticache.application-autoscaling": "ApplicationAutoScaling_ElastiCacheRG", "elasticbeanstalk": "ElasticBeanstalk",
	"elasticfilesystem": "AmazonElasticFileSystem", "elasticloadbalancing": "ElasticLoadBalancing", "elasticmapreduce": "EMRCleanup",
	"email.cognito-idp": "AmazonCognitoIdpEmailService", "emr-containers": "AmazonEMRContainers", "es": "AmazonElasticsearchService",
	"events": "CloudWatchEvents", "fms": "FMS", "fsx": "AmazonFSx", "globalaccelerator": "GlobalAccelerator", "guardduty": "AmazonGuardDuty",
	"imagebuilder": "ImageBuilder", "inspector2": "AmazonInspector2", "ipam": "IPAM", "kafka": "Kafka",
	"kafka.application-autoscaling": "ApplicationAutoScaling_KafkaCluster", "kafkaconnect": "KafkaConnect",
	"lakeformation": "LakeFormationDataAccess", "lambda.application-autoscaling": "ApplicationAutoScaling_LambdaConcurrency",
	"logger.cloudfront": "CloudFrontLogger", "macie": "AmazonMacie", "malware-protection.guardduty": "AmazonGuardDutyMalwareProtection",
	"member.org.stacksets.cloudformation": "CloudFormationStackSetsOrgMember", "memorydb": "MemoryDB", "mq": "AmazonMQ",
	"mrk.kms": "KeyManagementServiceMultiRegionKeys", "network-firewall": "NetworkFirewall", "networking.apprunner": "AppRunnerNetworking",
	"observability.aoss": "AmazonOpenSearchServerless", "opensearchservice": "AmazonOpenSearchService", "ops.apigateway": "APIGateway",
	"organizations": "Organizations", "pullthroughcache.ecr": "ECRPullThroughCache", "ram": "ResourceAccessManager", "rds": "RDS",
	"rds.application-autoscaling": "ApplicationAutoScaling_RDSCluster", "redshift": "Redshift", "replication.ecr": "ECRReplication",
	"replicator.lambda": "LambdaReplicator", "resource-explorer-2": "ResourceExplorer", "route53resolver": "Route53Resolver",
	"sagemaker.application-autoscaling": "ApplicationAutoScaling_SageMakerEndpoint", "securityhub": "SecurityHub",
	"securitylake": "SecurityLake", "servicequotas": "ServiceQuotas", "spot": "EC2Spot", "spotfleet": "EC2SpotFleet", "ssm": "AmazonSSM",
	"sso": "SSO", "stacksets.cloudformation": "CloudFormationStackSetsOrgAdmin", "storage-lens.s3": "S3StorageLens", "support": "Support",
	"transitgateway": "VPCTransitGateway", "trustedadvisor": "TrustedAdvisor", "wafv2": "WAFV2Logging",
	"accountdiscovery.ssm": "AmazonSSM_AccountDiscovery", "acm": "CertificateManager", "appmesh": "AppMesh",
	"autoscaling-plans": "AutoScalingPlans_EC2AutoScaling", "connect": "AmazonConnect", "dms": "DMSServerless",
	"docdb-elastic": "DocDB-Elastic", "ec2-instance-connect": "Ec2InstanceConnect", "ecr": "ECRTemplate",
	"eks-connector": "AmazonEKSConnector", "emrwal": "EMRWAL", "fis": "FIS", "grafana": "AmazonGrafana", "lex": "LexBots",
	"lexv2": "LexV2Bots", "lightsail": "Lightsail", "m2": "AWSM2", "notifications": "AwsUserNotifications",
	"ops.emr-serverless": "AmazonEMRServerless", "replication.cassandra": "KeyspacesReplication",
	"rolesanywhere": "RolesAnywhere", "s3-outposts": "S3OnOutposts", "ses": "AmazonSES", "shield": "AWSShield",
	"ssm-incidents": "IncidentManager", "waf": "WAFLogging",
}

// withoutSuffix are the services for which AWS is known to refuse a custom suffix. Most are from the answers
// that LocalStack has recorded. Others may have one here.
var withoutSuffix = strings.Fields(`accountdiscovery.ssm acm appmesh autoscaling-plans backup batch
	cassandra.application-autoscaling cks.kms cloudtrail codestar-notifications config dms docdb-elastic
	ec2-instance-connect ec2.application-autoscaling ecr ecs eks eks-connector eks-fargate eks-nodegroup elasticache
	elasticbeanstalk elasticfilesystem elasticloadbalancing email.cognito-idp emr-containers emrwal es fis grafana
	imagebuilder kafka kafkaconnect lakeformation lex lightsail m2 memorydb mq mrk.kms notifications
	observability.aoss opensearchservice ops.apigateway ops.emr-serverless pullthroughcache.ecr ram rds redshift
	replication.cassandra replication.ecr resource-explorer-2 rolesanywhere s3-outposts ses shield ssm ssm-incidents
	sso waf wafv2`)

// ServiceLinked tells a service-linked role.
func ServiceLinked(i *fsm.Identity) bool {
	return i.Type == fsm.IdentityRole && strings.HasPrefix(i.Path, linkedPath) && strings.HasPrefix(i.Name, linkedPrefix)
}

// OnlyForService reports whether an identity is a service-linked role that nobody but its service can assume. Path and name do not prove that:
// CreateRole accepts them with any trust policy, which cannot be changed afterwards.
func OnlyForService(i *fsm.Identity) bool {
	return ServiceLinked(i) && i.Trust == region.LinkedRole("", strings.TrimSuffix(i.Path[len(linkedPath):], "/"), "", 0).Trust
}

func unmodifiable(i *fsm.Identity) error {
	return iamfault.UnmodifiableEntity("Cannot perform the operation on the protected role '%s' - this role is only modifiable by AWS", i.Name)
}

// CreateServiceLinkedRoleInput names a service by its principal.
type CreateServiceLinkedRoleInput struct {
	AWSServiceName string            `wire:"AWSServiceName,required" len:"1..128" pattern:"[\\w+=,.@-]+"`
	Description    shape.Opt[string] `wire:"Description" len:"0..1000"`
	CustomSuffix   shape.Opt[string] `wire:"CustomSuffix" len:"1..64" pattern:"[\\w+=,.@-]+"`
}

// role is the name that the role is to have, "" for a service that has none.
func (in *CreateServiceLinkedRoleInput) role() string {
	name := linkedRoles[strings.TrimSuffix(in.AWSServiceName, region.ServiceSuffix)]
	switch {
	case name == "" || !strings.HasSuffix(in.AWSServiceName, region.ServiceSuffix):
		return ""
	case in.CustomSuffix.Set:
		name += "_" + in.CustomSuffix.Value
	}
	return linkedPrefix + name
}

// Resolve implements Input.
func (in *CreateServiceLinkedRoleInput) Resolve(r *region.Resolver) error {
	return resolveNamed(r, "role"+linkedPath+in.AWSServiceName+"/"+in.role(), region.Conditions{IAM: &region.IAMConditions{AWSServiceName: in.AWSServiceName}})
}

// CreateServiceLinkedRole makes the role that a service has in the account.
func (s Service) CreateServiceLinkedRole(ctx context.Context, c *region.Call, in *CreateServiceLinkedRoleInput) (*RoleOutput, error) {
	name := in.role()
	if name == "" {
		return nil, iamfault.InvalidInput("Service linked role for %s cannot be created: the service is not known to have one.", in.AWSServiceName)
	}
	if in.CustomSuffix.Set && slices.Contains(withoutSuffix, strings.TrimSuffix(in.AWSServiceName, region.ServiceSuffix)) {
		return nil, iamfault.InvalidInput("Custom suffix is not allowed for %s", in.AWSServiceName)
	}
	if len(name) > 64 {
		return nil, iamfault.InvalidInput("The role name %s is longer than 64 characters. Shorten CustomSuffix.", name)
	}
	if c.State.IdentityNamed(c.Caller.Account, fsm.IdentityRole, name) != nil {
		return nil, iamfault.InvalidInput("Service role name %s has been taken in this account, please try a different suffix.", name)
	}
	i := region.LinkedRole(c.Caller.Account, in.AWSServiceName, name, c.Millis())
	i.Description = in.Description.Value
	if err := s.fillIdentity(ctx, c, &i, shape.Opt[string]{}, nil); err != nil {
		return nil, err
	}
	out := &RoleOutput{Role: s.wholeRole(c.State, &i)}
	repeat, err := s.putIdentity(ctx, c, nil, i, out)
	if err != nil {
		return nil, err
	}
	if repeat {
		return s.CreateServiceLinkedRoleAgain(ctx, c, in)
	}
	return out, nil
}

// CreateServiceLinkedRoleAgain answers a repeated CreateServiceLinkedRole.
func (s Service) CreateServiceLinkedRoleAgain(_ context.Context, c *region.Call, _ *CreateServiceLinkedRoleInput) (*RoleOutput, error) {
	i, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	return &RoleOutput{Role: s.wholeRole(s.State(), i)}, nil
}

// DeletionTask names the deletion of a service-linked role. It ends with the role's path and name, and a UUID.
type DeletionTask struct {
	DeletionTaskID string `wire:"DeletionTaskId"`
}

// taskPrefix begins the names of deletions.
const taskPrefix = "task"

// taskOf is the UUID of a role's deletion. It is derived from the role, so that no task is stored.
func taskOf(i *fsm.Identity) string {
	b := sha256.Sum256([]byte(i.ID))
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], []byte{b[6]&0x0f | 0x40, b[7]}, []byte{b[8]&0x3f | 0x80, b[9]}, b[10:16])
}

// taskEnd matches the end of a deletion's name: a UUID, or the role's unique id, as release 0.2.0 wrote it.
var taskEnd = regexp.MustCompile(`^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|AROA.*)$`)

// DeleteServiceLinkedRole deletes a service-linked role. No service uses it here, so the deletion is complete when the answer is sent.
func (s Service) DeleteServiceLinkedRole(ctx context.Context, c *region.Call, in *RoleNameInput) (*DeletionTask, error) {
	i, err := identityOf(c, fsm.IdentityRole, in.RoleName)
	if err != nil {
		return nil, err
	}
	if !ServiceLinked(i) {
		return nil, iamfault.InvalidInput("The role %s is not a service-linked role. Use DeleteRole.", i.Name)
	}
	if err := deletable(c.State, i); err != nil {
		return nil, err
	}
	out := &DeletionTask{taskPrefix + i.Path + i.Name + "/" + taskOf(i)}
	_, err = s.Propose(ctx, c, &fsm.DeleteIdentity{ID: i.ID, Was: i.Version}, out)
	return out, err
}

// DeleteServiceLinkedRoleAgain answers a repeated DeleteServiceLinkedRole, whose role is gone.
func (s Service) DeleteServiceLinkedRoleAgain(_ context.Context, _ *region.Call, in *RoleNameInput) (*DeletionTask, error) {
	return nil, noIdentity(fsm.IdentityRole, in.RoleName)
}

// DeletionTaskInput names a deletion.
type DeletionTaskInput struct {
	DeletionTaskID string `wire:"DeletionTaskId,required" len:"1..1000"`
}

// role is the path with the name of the role that was deleted, and the end of the task's name.
func (in *DeletionTaskInput) role() (pathName, id string) {
	pathName, _ = strings.CutPrefix(in.DeletionTaskID, taskPrefix)
	at := strings.LastIndexByte(pathName, '/')
	if !strings.HasPrefix(pathName, linkedPath) || at < len(linkedPath) {
		return "/", ""
	}
	return pathName[:at], pathName[at+1:]
}

// Resolve implements Input.
func (in *DeletionTaskInput) Resolve(r *region.Resolver) error {
	pathName, _ := in.role()
	return resolveNamed(r, "role"+pathName, region.Conditions{})
}

// DeletionStatus is the status of a deletion.
type DeletionStatus struct {
	Status string `wire:"Status"`
	Reason *Empty `wire:"Reason"`
}

// GetServiceLinkedRoleDeletionStatus reports whether the role is deleted.
func (s Service) GetServiceLinkedRoleDeletionStatus(_ context.Context, c *region.Call, in *DeletionTaskInput) (*DeletionStatus, error) {
	pathName, id := in.role()
	if !taskEnd.MatchString(id) {
		return nil, iamfault.NoSuchEntity("The deletion task %s cannot be found.", in.DeletionTaskID)
	}
	i := c.State.IdentityNamed(c.Caller.Account, fsm.IdentityRole, path.Base(pathName))
	if i != nil && (id == taskOf(i) || id == i.ID) {
		return &DeletionStatus{Status: "NOT_STARTED"}, nil
	}
	return &DeletionStatus{Status: "SUCCEEDED"}, nil
}
