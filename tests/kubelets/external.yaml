# What the driver declares to Kubernetes' external storage tests.
StorageClass: {FromExistingClassName: picket}
SnapshotClass: {FromExistingClassName: picket}
DriverInfo:
  Name: picket.csi
  MaxFileSize: 104857600 # of the tests
  SupportedSizeRange: {Min: 1Gi}
  SupportedMountOption: {noexec: {}}
  StressTestOptions: {NumPods: 4, NumRestarts: 3}
  VolumeSnapshotStressTestOptions: {NumPods: 2, NumSnapshots: 3}
  Capabilities:
    persistence: true
    exec: true
    fsGroup: true
    multipods: true
    RWX: true
    controllerExpansion: true
    snapshotDataSource: true
    pvcDataSource: true
