package picket.hadoop;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.util.Arrays;
import org.apache.hadoop.fs.FSLinkResolver;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.LocatedFileStatus;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.PathFilter;
import org.apache.hadoop.fs.RemoteIterator;
import org.apache.hadoop.fs.permission.FsCreateModes;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.util.functional.RemoteIterators;

/** The part of {@link PicketFileSystem} that finds, makes, moves and removes names. */
abstract class NamespaceFileSystem extends StorageFileSystem {
  @Override
  public FileStatus getFileStatus(Path path) throws IOException {
    Path resolved = resolve(path);
    statistics.incrementReadOps(1);
    Reply reply = session().call("getFileInfo", resolved.toUri().getPath());
    if (!reply.flag()) {
      throw new FileNotFoundException("File does not exist: " + path);
    }
    return Statuses.status(reply, resolved);
  }

  @Override
  public FileStatus[] listStatus(Path path) throws IOException {
    return RemoteIterators.toList(listStatusIterator(path)).toArray(new FileStatus[0]);
  }

  @Override
  public RemoteIterator<FileStatus> listStatusIterator(Path path) throws IOException {
    statistics.incrementReadOps(1);
    return Listing.plain(session(), resolve(path));
  }

  @Override
  protected RemoteIterator<LocatedFileStatus> listLocatedStatus(Path path, PathFilter filter) throws IOException {
    statistics.incrementReadOps(1);
    return RemoteIterators.filteringRemoteIterator(Listing.located(session(), resolve(path)),
        status -> filter.accept(status.getPath()));
  }

  @Override
  public boolean mkdirs(Path path, FsPermission permission) throws IOException {
    makeDirectory(path, masked(permission, FsPermission.getDirDefault()), true);
    return true;
  }

  void makeDirectory(Path path, FsPermission masked, boolean parents) throws IOException {
    change("mkdirs", path, modes(masked), parents);
  }

  FsPermission masked(FsPermission permission, FsPermission otherwise) {
    return FsCreateModes.applyUMask(permission == null ? otherwise : permission, FsPermission.getUMask(getConf()));
  }

  /** The mode, and what it was before the umask, which a default ACL replaces. */
  static Object modes(FsPermission masked) {
    FsPermission unmasked = masked.getUnmasked() == null ? masked : masked.getUnmasked();
    return new Object[] {masked.toShort(), unmasked.toShort()};
  }

  @Override
  public boolean rename(Path from, Path to) throws IOException {
    return change("rename", from, nameOf(to)).flag();
  }

  /** Atomic, also when it overwrites. */
  @Deprecated
  @Override
  public void rename(Path from, Path to, Options.Rename... options) throws IOException {
    renameExactly(from, to, options != null && Arrays.asList(options).contains(Options.Rename.OVERWRITE));
  }

  void renameExactly(Path from, Path to, boolean overwrite) throws IOException {
    change("rename2", from, nameOf(to), overwrite);
  }

  @Override
  public boolean delete(Path path, boolean recursive) throws IOException {
    boolean deleted = change("delete", path, recursive).flag();
    noteDeleted(path);
    return deleted;
  }

  @Override
  public boolean supportsSymlinks() {
    return true;
  }

  @Override
  public void createSymlink(Path target, Path link, boolean parents) throws IOException {
    if (!areSymlinksEnabled()) {
      throw new UnsupportedOperationException(link + ": Symlinks not supported until FileSystem.enableSymlinks()");
    }
    change("createSymlink", link, target.toString(), parents);
  }

  @Override
  public Path getLinkTarget(Path link) throws IOException {
    return Statuses.linkTarget(ask("getLinkTarget", link).text());
  }

  @Override
  public FileStatus getFileLinkStatus(Path path) throws IOException {
    FileStatus status = getFileStatus(path);
    if (status.isSymlink()) {
      status.setSymlink(FSLinkResolver.qualifySymlinkTarget(getUri(), status.getPath(), status.getSymlink()));
    }
    return status;
  }
}
