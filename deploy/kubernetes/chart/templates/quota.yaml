# Some clusters, such as GKE's, admit pods of the critical priority classes only to a namespace with a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  {{- include "picket.metadata" (list . "critical-pods") | nindent 2 }}
spec:
  hard: {pods: 150k} # the most that Kubernetes supports, because the driver's pods grow with the nodes
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
