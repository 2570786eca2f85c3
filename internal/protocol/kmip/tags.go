package kmip

import "github.com/trentkms/trent/internal/protocol/kmip/ttlv"

// The tags in use, from section 9.1.3.1 of the specification.
const (
	tagAttribute                   ttlv.Tag = 0x420008
	tagAttributeIndex              ttlv.Tag = 0x420009
	tagAttributeName               ttlv.Tag = 0x42000A
	tagAttributeValue              ttlv.Tag = 0x42000B
	tagBatchCount                  ttlv.Tag = 0x42000D
	tagBatchContinuation           ttlv.Tag = 0x42000E
	tagBatchItem                   ttlv.Tag = 0x42000F
	tagBlockCipherMode             ttlv.Tag = 0x420011
	tagCertificate                 ttlv.Tag = 0x420013
	tagCertificateType             ttlv.Tag = 0x42001D
	tagCertificateValue            ttlv.Tag = 0x42001E
	tagCommonTemplateAttribute     ttlv.Tag = 0x42001F
	tagCompromiseOccurrenceDate    ttlv.Tag = 0x420021
	tagCriticalityIndicator        ttlv.Tag = 0x420026
	tagAlgorithm                   ttlv.Tag = 0x420028
	tagLength                      ttlv.Tag = 0x42002A
	tagParameters                  ttlv.Tag = 0x42002B
	tagUsageMask                   ttlv.Tag = 0x42002C
	tagDigestValue                 ttlv.Tag = 0x420035
	tagEncryptionKeyInformation    ttlv.Tag = 0x420036
	tagHashingAlgorithm            ttlv.Tag = 0x420038
	tagIV                          ttlv.Tag = 0x42003D
	tagKey                         ttlv.Tag = 0x42003F
	tagKeyBlock                    ttlv.Tag = 0x420040
	tagKeyFormatType               ttlv.Tag = 0x420042
	tagKeyMaterial                 ttlv.Tag = 0x420043
	tagKeyValue                    ttlv.Tag = 0x420045
	tagKeyWrappingData             ttlv.Tag = 0x420046
	tagKeyWrappingSpecification    ttlv.Tag = 0x420047
	tagLastChangeDate              ttlv.Tag = 0x420048
	tagLeaseTime                   ttlv.Tag = 0x420049
	tagLinkType                    ttlv.Tag = 0x42004B
	tagLinkedID                    ttlv.Tag = 0x42004C
	tagSignatureKeyInformation     ttlv.Tag = 0x42004E
	tagMaximumItems                ttlv.Tag = 0x42004F
	tagMaximumResponseSize         ttlv.Tag = 0x420050
	tagMessageExtension            ttlv.Tag = 0x420051
	tagName                        ttlv.Tag = 0x420053
	tagNameType                    ttlv.Tag = 0x420054
	tagNameValue                   ttlv.Tag = 0x420055
	tagObjectType                  ttlv.Tag = 0x420057
	tagOffset                      ttlv.Tag = 0x420058
	tagOpaqueDataType              ttlv.Tag = 0x420059
	tagOpaqueDataValue             ttlv.Tag = 0x42005A
	tagOpaqueObject                ttlv.Tag = 0x42005B
	tagOperation                   ttlv.Tag = 0x42005C
	tagPaddingMethod               ttlv.Tag = 0x42005F
	tagPrivateKey                  ttlv.Tag = 0x420064
	tagPrivateKeyTemplateAttribute ttlv.Tag = 0x420065
	tagPrivateKeyID                ttlv.Tag = 0x420066
	tagProtocolVersion             ttlv.Tag = 0x420069
	tagMajor                       ttlv.Tag = 0x42006A
	tagMinor                       ttlv.Tag = 0x42006B
	tagPublicKey                   ttlv.Tag = 0x42006D
	tagPublicKeyTemplateAttribute  ttlv.Tag = 0x42006E
	tagPublicKeyID                 ttlv.Tag = 0x42006F
	tagQueryFunction               ttlv.Tag = 0x420074
	tagRequestHeader               ttlv.Tag = 0x420077
	tagRequestMessage              ttlv.Tag = 0x420078
	tagRequestPayload              ttlv.Tag = 0x420079
	tagResponseHeader              ttlv.Tag = 0x42007A
	tagResponseMessage             ttlv.Tag = 0x42007B
	tagResponsePayload             ttlv.Tag = 0x42007C
	tagResultMessage               ttlv.Tag = 0x42007D
	tagResultReason                ttlv.Tag = 0x42007E
	tagResultStatus                ttlv.Tag = 0x42007F
	tagRevocationReason            ttlv.Tag = 0x420081
	tagRevocationReasonCode        ttlv.Tag = 0x420082
	tagSecretData                  ttlv.Tag = 0x420085
	tagSecretDataType              ttlv.Tag = 0x420086
	tagServerInformation           ttlv.Tag = 0x420088
	tagStorageStatusMask           ttlv.Tag = 0x42008E
	tagSymmetricKey                ttlv.Tag = 0x42008F
	tagTemplate                    ttlv.Tag = 0x420090
	tagTemplateAttribute           ttlv.Tag = 0x420091
	tagTimeStamp                   ttlv.Tag = 0x420092
	tagUniqueBatchItemID           ttlv.Tag = 0x420093
	tagID                          ttlv.Tag = 0x420094
	tagVendorIdentification        ttlv.Tag = 0x42009D
	tagWrappingMethod              ttlv.Tag = 0x42009E
	tagEncodingOption              ttlv.Tag = 0x4200A3
	tagSerialNumber                ttlv.Tag = 0x4200AF
	tagIssuerName                  ttlv.Tag = 0x4200B2
	tagSubjectName                 ttlv.Tag = 0x4200B4
	tagData                        ttlv.Tag = 0x4200C2
	tagTagLength                   ttlv.Tag = 0x4200CE
	tagOffsetItems                 ttlv.Tag = 0x4200D4
	tagCorrelationValue            ttlv.Tag = 0x4200D6
	tagInitIndicator               ttlv.Tag = 0x4200D7
	tagRNGParameters               ttlv.Tag = 0x4200D9
	tagRNGAlgorithm                ttlv.Tag = 0x4200DA
	tagStreamingCapability         ttlv.Tag = 0x4200EF
	tagAsynchronousCapability      ttlv.Tag = 0x4200F0
	tagAttestationCapability       ttlv.Tag = 0x4200F1
	tagCapabilityInformation       ttlv.Tag = 0x4200F7
	tagBatchUndoCapability         ttlv.Tag = 0x4200F9
	tagBatchContinueCapability     ttlv.Tag = 0x4200FA
	tagAdditionalData              ttlv.Tag = 0x4200FE
	tagAuthenticationTag           ttlv.Tag = 0x4200FF
	tagClientCorrelationValue      ttlv.Tag = 0x420105
)

// typeOf returns the type that an item with a tag must have, 0 if it may have any.
func typeOf(tag ttlv.Tag) ttlv.Type {
	switch tag {
	case tagAttribute, tagBatchItem, tagCommonTemplateAttribute, tagParameters, tagKeyBlock, tagKeyWrappingData,
		tagKeyWrappingSpecification, tagMessageExtension, tagName, tagPrivateKey, tagPrivateKeyTemplateAttribute,
		tagProtocolVersion, tagPublicKey, tagPublicKeyTemplateAttribute, tagRequestHeader, tagRequestMessage,
		tagRequestPayload, tagResponseHeader, tagResponseMessage, tagResponsePayload, tagRevocationReason,
		tagSecretData, tagServerInformation, tagSymmetricKey, tagTemplateAttribute, tagCertificate,
		tagEncryptionKeyInformation, tagSignatureKeyInformation, tagOpaqueObject, tagTemplate:
		return ttlv.Structure
	case tagAttributeIndex, tagBatchCount, tagLength, tagMaximumItems, tagMaximumResponseSize, tagOffsetItems,
		tagMajor, tagMinor, tagStorageStatusMask, tagTagLength, tagUsageMask:
		return ttlv.Integer
	case tagBatchContinuation, tagBlockCipherMode, tagAlgorithm, tagKeyFormatType, tagLinkType, tagNameType,
		tagObjectType, tagOperation, tagPaddingMethod, tagQueryFunction, tagResultReason, tagResultStatus,
		tagRevocationReasonCode, tagSecretDataType, tagCertificateType, tagHashingAlgorithm, tagOpaqueDataType,
		tagWrappingMethod, tagEncodingOption, tagRNGAlgorithm:
		return ttlv.Enumeration
	case tagAttributeName, tagLinkedID, tagNameValue, tagPrivateKeyID, tagPublicKeyID, tagResultMessage, tagID,
		tagVendorIdentification, tagClientCorrelationValue:
		return ttlv.Text
	case tagAdditionalData, tagAuthenticationTag, tagCorrelationValue, tagData, tagIV, tagKey, tagUniqueBatchItemID,
		tagCertificateValue, tagDigestValue, tagOpaqueDataValue, tagSerialNumber, tagIssuerName, tagSubjectName:
		return ttlv.Bytes
	case tagCriticalityIndicator, tagInitIndicator, tagAsynchronousCapability, tagAttestationCapability,
		tagStreamingCapability, tagBatchUndoCapability, tagBatchContinueCapability:
		return ttlv.Boolean
	case tagCompromiseOccurrenceDate, tagTimeStamp, tagLastChangeDate:
		return ttlv.DateTime
	case tagOffset, tagLeaseTime:
		return ttlv.Interval
	}
	return 0
}

// number makes an item of a tag whose type is a number.
func number(tag ttlv.Tag, n int64) ttlv.Item { return ttlv.Number(tag, typeOf(tag), n) }

// bytesItem makes an item of a tag whose type is Bytes, absent for nil.
func bytesItem(tag ttlv.Tag, b []byte) ttlv.Item {
	if b == nil {
		return ttlv.Item{}
	}
	return ttlv.Item{Tag: tag, Type: ttlv.Bytes, Value: b}
}

// checkTypes refuses an item of the wrong type, so that whoever reads one need only ask if it is there.
func checkTypes(it ttlv.Item) error {
	if want := typeOf(it.Tag); want != 0 && it.Type != want {
		return fail(invalidMessage, "Item %06X has the type %d instead of %d.", it.Tag, it.Type, want)
	}
	for rest := it; rest.Type == ttlv.Structure && len(rest.Value) > 0; { // an iterator would allocate
		if err := checkTypes(rest.Next()); err != nil {
			return err
		}
	}
	return nil
}
