apiVersion: v2
name: trent
description: A region of the Trent key management service
type: application
version: 0.4.0
appVersion: "0.4.0"
