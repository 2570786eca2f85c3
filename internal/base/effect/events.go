package effect

// The sources of the region's own events.
const (
	kms   = "kms.amazonaws.com"
	trent = "trent.amazonaws.com"
)

// ownEvents are the events that the region records by itself, and that therefore have no other row. An
// event stays here when the product no longer records it: old logs still have it.
var ownEvents = map[Event]Set{
	// The region's own work.
	{kms, "DeleteExpiredKeyMaterial"}:  Destroys,
	{kms, "DeleteKey"}:                 Destroys,
	{kms, "EraseSecret"}:               Destroys | Transient,
	{kms, "RotateKey"}:                 Changes,
	{kms, "SynchronizeMultiRegionKey"}: Changes,
	{trent, "CountRefusedCalls"}:       Transient,
	{trent, "RemoveAuditSegments"}:     Destroys,
	{trent, "SynchronizeIdentities"}:   Changes,

	// What operators have done: the names of region.OperatorEvent.
	{kms, "ActivateDomainKey"}:       Changes | Transient,
	{kms, "AddOperator"}:             ReturnsCredential | GrantsRights,
	{kms, "AdoptHomeRegion"}:         ChangesRights,
	{kms, "ApproveCertificate"}:      AcceptsCredential,
	{kms, "BeginIncarnation"}:        Changes,
	{kms, "BlockServedStore"}:        RevokesRights,
	{kms, "ChangeSeal"}:              Changes | Transient,
	{kms, "CompleteAct"}:             Changes | Transient,
	{kms, "ConfirmAct"}:              Changes | Transient,
	{kms, "ConfirmRegion"}:           GrantsRights,
	{kms, "CreateAccount"}:           ReturnsCredential | Changes,
	{kms, "CreateClientCredentials"}: ReturnsCredential | Transient,
	{kms, "CreateFederationToken"}:   ReturnsCredential | Changes,
	{kms, "CreateRootAccessKey"}:     ReturnsCredential | Changes,
	{kms, "CreateServedCredential"}:  ReturnsCredential | Changes,
	{kms, "CreateServedStore"}:       ReturnsCredential | Changes,
	{kms, "CreateService"}:           ReturnsCredential | GrantsRights,
	{kms, "CreateServiceLinkedRole"}: GrantsRights,
	{kms, "DeleteGuardrail"}:         ChangesRights,
	{kms, "DeleteRootAccessKey"}:     RevokesRights | Destroys,
	{kms, "DeleteServedCredential"}:  RevokesRights | Destroys,
	{kms, "DeleteServedKey"}:         RevokesRights,
	{kms, "DeleteServedStore"}:       RevokesRights | Destroys,
	{kms, "DeleteService"}:           RevokesRights | Destroys,
	{kms, "DropDomainKeys"}:          Destroys,
	{kms, "FederateRegion"}:          GrantsRights,
	{kms, "FinishDomainKeyRotation"}: Changes | Transient,
	{kms, "ForgetRegion"}:            RevokesRights,
	{kms, "HandOutKeyMaterial"}:      Exports,
	{kms, "HandOutSessionKeys"}:      Exports,
	{kms, "PutGuardrail"}:            ChangesRights,
	{kms, "PutServedKey"}:            ChangesRights,
	{kms, "PutServedPolicy"}:         ChangesRights,
	{kms, "RecoverQuorum"}:           Changes,
	{kms, "RecoverRootCredentials"}:  ReturnsCredential | Changes,
	{kms, "RegisterRecoveryKey"}:     Exports | ChangesRights,
	{kms, "ReleaseHomeRegion"}:       ChangesRights,
	{kms, "RemoveOperator"}:          RevokesRights | Destroys,
	{kms, "RemoveRecoveryKey"}:       RevokesRights | Destroys,
	{kms, "RequestConfirmation"}:     Changes,
	{kms, "RequireConfirmations"}:    ChangesRights,
	{kms, "ResetKeyPolicy"}:          ChangesRights,
	{kms, "RestoreSnapshot"}:         Changes,
	{kms, "RotateDomainKey"}:         RevokesRights,
	{kms, "SaveSnapshot"}:            Exports | Transient,
	{kms, "SeedAlias"}:               GrantsRights,
	{kms, "SeedKey"}:                 Changes,
	{kms, "SetBackTime"}:             Changes,
	{kms, "SetQuota"}:                ChangesRights,
	{kms, "ShareIdentities"}:         ChangesRights,
	{kms, "TrustRegion"}:             ChangesRights,
	{kms, "UnblockServedStore"}:      GrantsRights,
	{kms, "UnfederateRegion"}:        RevokesRights,
	{kms, "WithdrawAct"}:             RevokesRights,
	{kms, "WithdrawFederationToken"}: RevokesRights | Destroys,
}
