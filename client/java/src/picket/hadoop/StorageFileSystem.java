package picket.hadoop;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import org.apache.hadoop.fs.BlockStoragePolicySpi;
import org.apache.hadoop.fs.ContentSummary;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.QuotaUsage;
import org.apache.hadoop.fs.StorageType;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.hdfs.protocol.BlockStoragePolicy;
import org.apache.hadoop.hdfs.protocol.HdfsConstants;
import org.apache.hadoop.hdfs.protocol.SnapshotDiffReport;

/** The part of {@link PicketFileSystem} about what is kept: replicas, quotas and snapshots. */
abstract class StorageFileSystem extends AttributeFileSystem {
  @Override
  public boolean setReplication(Path path, short replication) throws IOException {
    return change("setReplication", path, replication).flag();
  }

  @Override
  public void setStoragePolicy(Path path, String name) throws IOException {
    change("setStoragePolicy", path, name);
  }

  @Override
  public void unsetStoragePolicy(Path path) throws IOException {
    setStoragePolicy(path, "");
  }

  @Override
  public void satisfyStoragePolicy(Path path) throws IOException {
    setStoragePolicy(path, "");
  }

  @Override
  public BlockStoragePolicySpi getStoragePolicy(Path path) throws IOException {
    access(path, FsAction.READ);
    return onlyPolicy();
  }

  @Override
  public Collection<? extends BlockStoragePolicySpi> getAllStoragePolicies() {
    return List.of(onlyPolicy());
  }

  private BlockStoragePolicy onlyPolicy() {
    return new BlockStoragePolicy(session().defaults().getDefaultStoragePolicyId(),
        HdfsConstants.HOT_STORAGE_POLICY_NAME, new StorageType[] {StorageType.DISK}, StorageType.EMPTY_ARRAY,
        StorageType.EMPTY_ARRAY);
  }

  @Override
  public ContentSummary getContentSummary(Path path) throws IOException {
    return usage(ask("getContentSummary", path));
  }

  @Override
  public QuotaUsage getQuotaUsage(Path path) throws IOException {
    ContentSummary usage = usage(ask("getQuotaUsage", path));
    return new QuotaUsage.Builder().fileAndDirectoryCount(usage.getFileAndDirectoryCount()).quota(usage.getQuota())
        .spaceConsumed(usage.getSpaceConsumed()).spaceQuota(usage.getSpaceQuota()).build();
  }

  private static ContentSummary usage(Reply reply) {
    return new ContentSummary.Builder()
        .length(reply.number()).fileCount(reply.number()).directoryCount(reply.number()).spaceConsumed(reply.number())
        .snapshotLength(reply.number()).snapshotFileCount(reply.number()).snapshotDirectoryCount(reply.number())
        .snapshotSpaceConsumed(reply.number())
        .erasureCodingPolicy(reply.text()).quota(reply.number()).spaceQuota(reply.number()).build();
  }

  @Override
  public void setQuota(Path path, long names, long bytes) throws IOException {
    change("setQuota", path, names, bytes);
  }

  /** Only marks the directory for Hadoop's tools: its owner may take snapshots anyway. */
  public void allowSnapshot(Path path) throws IOException {
    change("allowSnapshot", path);
  }

  public void disallowSnapshot(Path path) throws IOException {
    change("disallowSnapshot", path);
  }

  @Override
  public Path createSnapshot(Path path, String name) throws IOException {
    return new Path(change("createSnapshot", path, Objects.toString(name, "")).text());
  }

  @Override
  public void renameSnapshot(Path path, String name, String newName) throws IOException {
    change("renameSnapshot", path, name, newName);
  }

  @Override
  public void deleteSnapshot(Path path, String name) throws IOException {
    change("deleteSnapshot", path, name);
  }

  /** As DistributedFileSystem's. An empty name or null stands for the present state. */
  public SnapshotDiffReport getSnapshotDiffReport(Path path, String from, String to) throws IOException {
    String earlier = Objects.toString(from, "");
    String later = Objects.toString(to, "");
    Reply reply = ask("getSnapshotDiffReport", path, earlier, later);
    return new SnapshotDiffReport(nameOf(path), earlier, later, reply.list(StorageFileSystem::diffEntry));
  }

  private static SnapshotDiffReport.DiffReportEntry diffEntry(Reply reply) {
    SnapshotDiffReport.DiffType type = SnapshotDiffReport.DiffType.getTypeFromLabel(reply.text());
    byte[] path = reply.bytes();
    byte[] target = reply.bytes();
    return new SnapshotDiffReport.DiffReportEntry(type, path, target.length == 0 ? null : target);
  }
}
