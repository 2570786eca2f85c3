// The source of cdk.template.json; see README.md.
const cdk = require("aws-cdk-lib");
const { aws_iam: iam, aws_kms: kms } = cdk;

const stack = new cdk.Stack(new cdk.App(), "Orders");
cdk.Tags.of(stack).add("team", "orders");
const worker = new iam.Role(stack, "Worker", { assumedBy: new iam.AccountRootPrincipal() });
const admin = new iam.Role(stack, "Admin", { assumedBy: new iam.AccountRootPrincipal(), roleName: "orders-admin" });
const data = new kms.Key(stack, "Data", {
  alias: "orders/data", description: "Orders at rest", admins: [admin],
  enableKeyRotation: true, rotationPeriod: cdk.Duration.days(180),
});
data.grantEncryptDecrypt(worker);
const signing = new kms.Key(stack, "Signing", {
  keySpec: kms.KeySpec.ECC_NIST_P256, keyUsage: kms.KeyUsage.SIGN_VERIFY,
  removalPolicy: cdk.RemovalPolicy.DESTROY, pendingWindow: cdk.Duration.days(7),
});
new iam.ManagedPolicy(stack, "Signers", {
  roles: [worker], statements: [new iam.PolicyStatement({ actions: ["kms:Sign"], resources: [signing.keyArn] })],
});
new cdk.CfnOutput(stack, "DataArn", { value: data.keyArn });
new cdk.CfnOutput(stack, "SigningId", { value: signing.keyId });
new cdk.CfnOutput(stack, "WorkerArn", { value: worker.roleArn });
