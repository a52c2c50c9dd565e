apiVersion: v2
name: etcd-ts
description: An etcd-ts cluster that forms, scales, repairs and compacts itself
type: application
version: 1.5.1-dev
appVersion: "1.5.1-dev"
kubeVersion: ">=1.27.0-0"
keywords: [etcd, key-value, raft]
