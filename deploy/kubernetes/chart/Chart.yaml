apiVersion: v2
name: picket
description: A secure Picket cluster, and volumes that are fenced when they move
type: application
version: 0.6.0
appVersion: 0.6.0
