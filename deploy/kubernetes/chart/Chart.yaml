apiVersion: v2
name: picket
description: A secure Picket cluster, and volumes that are fenced when they move
type: application
kubeVersion: ">=1.30.0-0" # for the admission policy of the node plugin
version: 0.7.0
appVersion: 0.7.0
