apiVersion: v2
name: etcd-ts
description: An etcd-ts cluster that forms, scales, repairs and compacts itself
type: application
version: 2.0.0
appVersion: "2.0.0"
kubeVersion: ">=1.27.0-0"
keywords: [etcd, key-value, raft]
