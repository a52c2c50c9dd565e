{{/*
Refuses an upgrade that removes or restarts a pod which the quorum needs. A ready pod is a voter that works.
files/rollback-check.sh applies the same rules to a rollback.
*/}}
{{- define "etcd-ts.keepQuorum" -}}
{{- $name := include "etcd-ts.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" dict -}}
{{- $size := dig "cluster-size" "0" $before | int -}}
{{- /* A cluster that is stopped starts again with its new size. */ -}}
{{- $running := default (include "etcd-ts.size" . | int) $replicas -}}
{{- if le $running (div $size 2) -}}
{{- fail (printf "%d of %d members are no quorum: first set clusterSize=%d, wait until the cluster has shrunk and the other pods are no longer ready, and then lower replicas and set clusterSize=0" $running $size $running) -}}
{{- end -}}
{{- $set := dict -}}
{{- if and $size $replicas -}}
{{- $set = lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- end -}}
{{- /* The ConfigMap's hash will not do: an upgrade that Kubernetes refused for the StatefulSet has changed it. */ -}}
{{- $isChanged := ne (dig "metadata" "annotations" "etcd-ts/pod-template" "" $set) (include "etcd-ts.podTemplate" . | sha256sum) -}}
{{- $voters := $size -}}
{{- $ready := list -}}
{{- $unready := list -}}
{{- $surplus := list -}}
{{- $outdated := list -}}
{{- $kept := 0 -}}
{{- range $ordinal := until (dig "spec" "replicas" 0 $set | int) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $ordinal) -}}
{{- if include "etcd-ts.isReady" $pod -}}
{{- $ready = append $ready $ordinal -}}
{{- /* A ready pod beyond the size may still vote. The kubelet reports its removal some seconds after the member list does. */ -}}
{{- if ge $ordinal $size -}}
{{- $voters = add1 $voters -}}
{{- $surplus = append $surplus (printf "%s-%d" $name $ordinal) -}}
{{- end -}}
{{- if lt $ordinal $replicas }}{{ $kept = add1 $kept }}{{ end -}}
{{- /* The template may have been edited with kubectl, or an earlier change may have been held back. */ -}}
{{- $isEdited := ne (first $set.spec.template.spec.containers).image (include "etcd-ts.image" $) -}}
{{- $isBehind := ne (dig "metadata" "labels" "controller-revision-hash" "" $pod) (dig "status" "updateRevision" "" $set) -}}
{{- if or $isChanged $isEdited $isBehind }}{{ $outdated = append $outdated $ordinal }}{{ end -}}
{{- else if lt $ordinal $size -}}
{{- $unready = append $unready (printf "%s-%d" $name $ordinal) -}}
{{- end -}}
{{- end -}}
{{- /* A failed upgrade may have raised the size without adding pods. Ready pods then have a quorum among those that exist. */ -}}
{{- if le (len $ready) (div $voters 2) -}}
{{- $size = min $size (dig "spec" "replicas" $size $set) | int -}}
{{- $voters = $size -}}
{{- end -}}
{{- /* Without a quorum there is none to lose, and the upgrade may be the repair. */ -}}
{{- if gt (len $ready) (div $voters 2) -}}
{{- $advice := "Wait until the cluster has shrunk, and change other values after that" -}}
{{- with $surplus -}}
{{- $advice = printf "Pods count as members for as long as they are ready. Run '%s' and then upgrade again" (include "etcd-ts.awaitRemoval" (list $ .)) -}}
{{- end -}}
{{- with $unready }}{{ $advice = printf "Not ready: %s. Repair that first" (join ", " .) }}{{ end -}}
{{- $advice = printf "%s, or set allowQuorumLoss=true for this upgrade" $advice -}}
{{- if le $kept (div $voters 2) -}}
{{- fail (printf "removing pods would leave %d of %d members, which is no quorum. %s" $kept $voters $advice) -}}
{{- end -}}
{{- /* The controller goes from the highest ordinal down, and waits for each pod. It does not look at the lower ones. */ -}}
{{- range $ordinal := untilStep (sub $replicas 1 | int) (sub (include "etcd-ts.partition" .) 1 | int) -1 -}}
{{- if not (has $ordinal $ready) -}}
{{- $kept = add1 $kept -}}
{{- if ge $ordinal $size }}{{ $voters = add1 $voters }}{{ end -}}
{{- /* One or two members lose the quorum at every restart, so waiting would not help them. */ -}}
{{- else if and (has $ordinal $outdated) (lt $kept $voters) (le (sub $kept 1) (div $voters 2)) -}}
{{- fail (printf "restarting %s-%d would leave %d of %d members, which is no quorum. %s" $name $ordinal (sub $kept 1) $voters $advice) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and the names of pods. The command ends when the check above no longer counts them. */}}
{{- define "etcd-ts.awaitRemoval" -}}
kubectl wait --namespace {{ (first .).Release.Namespace }} pod {{ last . | join " " }} --for=condition=Ready=false --timeout=10m
{{- end -}}

{{/* Takes a pod, or the empty result of a lookup. Empty unless the pod is ready. */}}
{{- define "etcd-ts.isReady" -}}
{{- if not (dig "metadata" "deletionTimestamp" "" .) -}}
{{- range dig "status" "conditions" list . -}}
{{- if and (eq .type "Ready") (eq .status "True") }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The lowest ordinal that the controller restarts when the pod template changes. */}}
{{- define "etcd-ts.partition" -}}
{{- $strategy := .Values.updateStrategy -}}
{{- if eq (get $strategy "type") "OnDelete" -}}
{{- int .Values.replicas -}}
{{- else -}}
{{- get $strategy.rollingUpdate "partition" | int | min .Values.replicas -}}
{{- end -}}
{{- end -}}
