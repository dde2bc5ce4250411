package picket.hadoop;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.InvalidPathHandleException;
import org.apache.hadoop.fs.Options.HandleOpt;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.PathHandle;

/** A path to open, the ID of the file that must be there, and perhaps the time that it must have. */
final class PicketPathHandle implements PathHandle {
  private static final long serialVersionUID = 1;
  private static final long ANY_TIME = Long.MIN_VALUE;

  private final String path;
  private final long fileId;
  private final long modified;

  private PicketPathHandle(String path, long fileId, long modified) {
    this.path = path;
    this.fileId = fileId;
    this.modified = modified;
  }

  static PicketPathHandle of(FileStatus status, HandleOpt... options) {
    if (!(status instanceof Statuses.HasFileId) || !status.isFile()) {
      throw new IllegalArgumentException(status.getPath() + ": a path handle needs a file's status from picket://");
    }
    long id = ((Statuses.HasFileId) status).fileId();
    boolean mayMove = HandleOpt.getOpt(HandleOpt.Location.class, options).map(o -> o.allowChange()).orElse(false);
    boolean mayChange = HandleOpt.getOpt(HandleOpt.Data.class, options).map(o -> o.allowChange()).orElse(false);
    return new PicketPathHandle(mayMove ? "/.reserved/.inodes/" + id : status.getPath().toUri().getPath(), id,
        mayChange ? ANY_TIME : status.getModificationTime());
  }

  static PicketPathHandle parse(PathHandle handle) throws InvalidPathHandleException {
    ByteBuffer bytes = handle.bytes().slice();
    if (bytes.remaining() <= 2 * Long.BYTES) {
      throw new InvalidPathHandleException("these " + bytes.remaining() + " bytes are no path handle of picket://");
    }
    long id = bytes.getLong();
    long time = bytes.getLong();
    return new PicketPathHandle(StandardCharsets.UTF_8.decode(bytes).toString(), id, time);
  }

  Path path() {
    return new Path(null, null, path);
  }

  /** {@code qualified} is {@link #path} in the session's file system. */
  InputFile open(Session session, Path qualified) throws IOException {
    InputFile file;
    try {
      file = InputFile.open(session, qualified);
    } catch (FileNotFoundException e) {
      throw new InvalidPathHandleException("Could not resolve handle: " + e.getMessage(), e);
    }
    boolean replaced = file.status.fileId() != fileId;
    if (replaced || (modified != ANY_TIME && modified != file.status.getModificationTime())) {
      file.close();
      throw new InvalidPathHandleException((replaced ? "Wrong file at " : "Content changed in ") + path);
    }
    return file;
  }

  @Override
  public ByteBuffer bytes() {
    byte[] text = path.getBytes(StandardCharsets.UTF_8);
    return ByteBuffer.allocate(2 * Long.BYTES + text.length).putLong(fileId).putLong(modified).put(text).flip();
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof PathHandle && bytes().equals(((PathHandle) other).bytes());
  }

  @Override
  public int hashCode() {
    return bytes().hashCode();
  }
}
