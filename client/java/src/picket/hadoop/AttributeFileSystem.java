package picket.hadoop;

import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import org.apache.hadoop.HadoopIllegalArgumentException;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.XAttrSetFlag;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.AclEntryScope;
import org.apache.hadoop.fs.permission.AclEntryType;
import org.apache.hadoop.fs.permission.AclStatus;
import org.apache.hadoop.fs.permission.FsAction;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.XAttrHelper;

/** The part of {@link PicketFileSystem} about owners, permissions, times and extended attributes. */
abstract class AttributeFileSystem extends ConnectedFileSystem {
  /** In the order of AclChange of picket/acl.h, which counts from 1. */
  private enum AclChange { SET, MODIFY, REMOVE_ENTRIES, REMOVE_DEFAULT, REMOVE_ALL }

  @Override
  public void setPermission(Path path, FsPermission permission) throws IOException {
    change("setPermission", path, permission.toShort());
  }

  @Override
  public void setOwner(Path path, String owner, String group) throws IOException {
    if (owner == null && group == null) {
      throw new IOException(path + ": setOwner needs an owner or a group");
    }
    change("setOwner", path, Objects.toString(owner, ""), Objects.toString(group, ""));
  }

  @Override
  public void setTimes(Path path, long modified, long accessed) throws IOException {
    change("setTimes", path, modified, accessed);
  }

  @Override
  public void access(Path path, FsAction rights) throws IOException {
    ask("checkAccess", path, rights.ordinal());
  }

  @Override
  public AclStatus getAclStatus(Path path) throws IOException {
    Reply reply = ask("getAclStatus", path);
    FileStatus status = Statuses.status(reply, path);
    return new AclStatus.Builder().owner(status.getOwner()).group(status.getGroup())
        .setPermission(status.getPermission()).stickyBit(status.getPermission().getStickyBit())
        .addEntries(reply.list(AttributeFileSystem::aclEntry)).build();
  }

  @Override
  public void setAcl(Path path, List<AclEntry> entries) throws IOException {
    changeAcl(AclChange.SET, path, entries);
  }

  @Override
  public void modifyAclEntries(Path path, List<AclEntry> entries) throws IOException {
    changeAcl(AclChange.MODIFY, path, entries);
  }

  @Override
  public void removeAclEntries(Path path, List<AclEntry> entries) throws IOException {
    changeAcl(AclChange.REMOVE_ENTRIES, path, entries);
  }

  @Override
  public void removeDefaultAcl(Path path) throws IOException {
    changeAcl(AclChange.REMOVE_DEFAULT, path, List.of());
  }

  @Override
  public void removeAcl(Path path) throws IOException {
    changeAcl(AclChange.REMOVE_ALL, path, List.of());
  }

  private void changeAcl(AclChange kind, Path path, List<AclEntry> entries) throws IOException {
    change("changeAcl", path, kind.ordinal() + 1,
        entries.stream().map(AttributeFileSystem::fieldsOf).collect(Collectors.toList()));
  }

  // Hadoop's types and rights have Picket's numbers.
  private static Object fieldsOf(AclEntry entry) {
    FsAction rights = Objects.requireNonNullElse(entry.getPermission(), FsAction.NONE);
    return new Object[] {entry.getType().ordinal(), Objects.toString(entry.getName(), ""), rights.ordinal(),
        entry.getScope() == AclEntryScope.DEFAULT};
  }

  private static AclEntry aclEntry(Reply reply) {
    return new AclEntry.Builder().setType(AclEntryType.values()[reply.integer()]).setName(reply.text())
        .setPermission(FsAction.values()[reply.integer()])
        .setScope(reply.flag() ? AclEntryScope.DEFAULT : AclEntryScope.ACCESS).build();
  }

  @Override
  public void setXAttr(Path path, String name, byte[] value, EnumSet<XAttrSetFlag> flags) throws IOException {
    change("setXAttr", path, xattrName(name), value == null ? new byte[0] : value,
        flags.contains(XAttrSetFlag.CREATE), flags.contains(XAttrSetFlag.REPLACE));
  }

  @Override
  public void removeXAttr(Path path, String name) throws IOException {
    change("removeXAttr", path, xattrName(name));
  }

  @Override
  public byte[] getXAttr(Path path, String name) throws IOException {
    return xattrs(path, List.of(xattrName(name))).get(xattrName(name));
  }

  @Override
  public Map<String, byte[]> getXAttrs(Path path) throws IOException {
    return xattrs(path, List.of());
  }

  @Override
  public Map<String, byte[]> getXAttrs(Path path, List<String> names) throws IOException {
    if (names == null || names.isEmpty()) {
      throw new HadoopIllegalArgumentException(path + ": getXAttrs needs at least one name");
    }
    return xattrs(path, names.stream().map(AttributeFileSystem::xattrName).collect(Collectors.toList()));
  }

  @Override
  public List<String> listXAttrs(Path path) throws IOException {
    return new ArrayList<>(getXAttrs(path).keySet());
  }

  private Map<String, byte[]> xattrs(Path path, List<String> names) throws IOException {
    Reply reply = ask("getXAttrs", path, names);
    Map<String, byte[]> found = new LinkedHashMap<>();
    for (int left = reply.integer(); left > 0; left--) {
      found.put(reply.text(), reply.bytes());
    }
    return found;
  }

  // HDFS's client checks the namespace, and takes it in any case.
  private static String xattrName(String name) {
    return XAttrHelper.getPrefixedName(XAttrHelper.buildXAttr(name));
  }
}
