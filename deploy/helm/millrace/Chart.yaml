apiVersion: v2
name: millrace
description: A Redis-compatible Stream engine whose data lives on NVMe
type: application
version: 1.5.0
appVersion: 1.5.0
