package iam

import (
	"context"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// Service-linked roles: the roles that services of AWS make for themselves in an account. Key policies name them, so they must exist. Only their
// service can assume or change them.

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
	"imagebuilder": "Imagebuilder", "inspector2": "AmazonInspector2", "ipam": "IPAM", "kafka": "Kafka",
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
}

// ServiceLinked tells a service-linked role.
func ServiceLinked(i *fsm.Identity) bool {
	return i.Type == fsm.IdentityRole && strings.HasPrefix(i.Path, linkedPath) && strings.HasPrefix(i.Name, linkedPrefix)
}

// OnlyForService reports whether an identity is a service-linked role that nobody but its service can assume. Path and name do not prove that:
// CreateRole accepts them with any trust policy, which cannot be changed afterwards.
func OnlyForService(i *fsm.Identity) bool {
	return ServiceLinked(i) && i.Trust == linkedTrust(strings.TrimSuffix(i.Path[len(linkedPath):], "/"))
}

// linkedTrust is the trust policy of a service's role.
func linkedTrust(service string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":[` + strconv.Quote(service) + `]},"Action":["sts:AssumeRole"]}]}`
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
	if len(name) > 64 {
		return nil, iamfault.InvalidInput("The role name %s is longer than 64 characters. Shorten CustomSuffix.", name)
	}
	if c.State.IdentityNamed(c.Caller.Account, fsm.IdentityRole, name) != nil {
		return nil, iamfault.InvalidInput("Service role name %s has been taken in this account, please try a different suffix.", name)
	}
	i := fsm.Identity{
		Account: c.Caller.Account, Type: fsm.IdentityRole, Name: name, Path: linkedPath + in.AWSServiceName + "/", CreatedAt: c.Millis(),
		Description: in.Description.Value, MaxSession: defaultSession,
		Trust: linkedTrust(in.AWSServiceName),
	}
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

// DeletionTask names the deletion of a service-linked role. It ends with the role's path and name.
type DeletionTask struct {
	DeletionTaskID string `wire:"DeletionTaskId"`
}

// taskPrefix begins the names of deletions.
const taskPrefix = "task"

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
	out := &DeletionTask{taskPrefix + i.Path + i.Name + "/" + i.ID}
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

// role is the path with the name, and the unique id, of the role that was deleted.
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
	_, id := in.role()
	if !strings.HasPrefix(id, region.IdentityKinds[fsm.IdentityRole].Prefix) {
		return nil, iamfault.NoSuchEntity("The deletion task %s cannot be found.", in.DeletionTaskID)
	}
	if c.State.Identity(id) != nil {
		return &DeletionStatus{Status: "NOT_STARTED"}, nil
	}
	return &DeletionStatus{Status: "SUCCEEDED"}, nil
}
