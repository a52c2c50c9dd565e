apiVersion: v2
name: etcd-ts
description: An etcd-ts cluster that forms, scales, repairs and compacts itself
type: application
version: 2.0.0-dev
appVersion: "2.0.0-dev"
kubeVersion: ">=1.27.0-0"
keywords: [etcd, key-value, raft]
