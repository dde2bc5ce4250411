package picket.hadoop;

import java.util.List;
import org.apache.hadoop.fs.BlockLocation;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.LocatedFileStatus;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;

/** Reads what jni/wire.h writes. */
final class Statuses {
  interface HasFileId {
    long fileId();
  }

  static final class Plain extends FileStatus implements HasFileId {
    private static final long serialVersionUID = 1;
    private final long fileId;

    Plain(long fileId, Reply reply, Path path) {
      super(reply.number(), reply.flag(), reply.integer(), reply.number(), reply.number(), reply.number(),
          new FsPermission((short) reply.number()), reply.text(), reply.text(), linkTarget(reply.text()), path,
          attributes(reply.flag(), false, false, reply.flag()));
      this.fileId = fileId;
    }

    @Override
    public long fileId() {
      return fileId;
    }
  }

  static final class Located extends LocatedFileStatus implements HasFileId {
    private static final long serialVersionUID = 1;
    private final long fileId;

    Located(Plain status, BlockLocation[] blocks) {
      super(status, status.isFile() ? blocks : null);
      this.fileId = status.fileId;
    }

    @Override
    public long fileId() {
      return fileId;
    }
  }

  private Statuses() {}

  static Plain status(Reply reply, Path path) {
    return new Plain(reply.number(), reply, path);
  }

  /** Of an entry in a listing, whose list of blocks is empty. */
  static Plain listedStatus(Reply reply, Path path) {
    Plain status = status(reply, path);
    reply.number();
    return status;
  }

  static Located locatedStatus(Reply reply, Path path) {
    return new Located(status(reply, path), blocks(reply));
  }

  static BlockLocation[] blocks(Reply reply) {
    return reply.list(Statuses::block).toArray(new BlockLocation[0]);
  }

  /** Null for the empty text, which stands for no link. */
  static Path linkTarget(String text) {
    if (text.isEmpty()) {
      return null;
    }
    try {
      return new Path(text);
    } catch (IllegalArgumentException e) {
      return new Path(null, null, text);  // such as "a:b", which is no URI
    }
  }

  private static BlockLocation block(Reply reply) {
    long offset = reply.number();
    long length = reply.number();
    boolean hole = reply.flag();
    List<String[]> servers = reply.list(server -> new String[] {server.text(), server.text(), server.text()});
    String[] hosts = servers.stream().map(server -> server[0]).toArray(String[]::new);
    String[] addresses = servers.stream().map(server -> server[1]).toArray(String[]::new);
    String[] places = servers.stream().map(server -> server[2] + "/" + server[1]).toArray(String[]::new);
    return new BlockLocation(addresses, hosts, places, offset, length, !hole && servers.isEmpty());
  }
}
