apiVersion: v2
name: millrace
description: A Redis-compatible Stream engine whose data lives on NVMe
type: application
version: 2.0.0
appVersion: 2.0.0
