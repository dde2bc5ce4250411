// A program written against picket-hadoop.jar of release dc8070d2. It must keep passing unchanged. It runs inside
// `picket lock` on a new cluster without security. Arguments: the master's address, and an ended lock's sequencer.
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileContext;
import org.apache.hadoop.fs.FileRange;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.LeaseRecoverable;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsPermission;

public final class ReleasedProgram_dc8070d2 {
  private static final URI STORE = URI.create("picket://store/");
  private static final Path DIRECTORY = new Path("/java");
  private static final Path FILE = new Path(DIRECTORY, "file");
  private static final long BLOCK_BYTES = 1 << 20;

  private static void equal(Object actual, Object expected) {
    if (!expected.equals(actual)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  private static void fails(Class<? extends IOException> type, String text, Callable<?> call) throws Exception {
    try {
      call.call();
    } catch (IOException error) {
      if (type.isInstance(error) && error.getMessage().contains(text)) return;
      throw error;
    }
    throw new AssertionError("expected " + type.getName());
  }

  private static String read(FileSystem files, Path path) throws IOException {
    try (FSDataInputStream in = files.open(path)) {
      return new String(in.readAllBytes(), UTF_8);
    }
  }

  private static void streams(FileSystem files) throws Exception {
    try (FSDataOutputStream out = files.create(FILE, false, 4096, (short) 1, BLOCK_BYTES)) {
      out.writeBytes("one ");
      out.hflush();
      equal(read(files, FILE), "one ");
      out.writeBytes("two ");
      out.hsync();
      equal(files.getFileStatus(FILE).getLen(), 8L);
      equal(((LeaseRecoverable) files).isFileClosed(FILE), false);
    }
    try (FSDataOutputStream out = files.append(FILE)) {
      out.write(new byte[(int) BLOCK_BYTES]);
    }
    equal(files.getFileBlockLocations(FILE, 0, Long.MAX_VALUE).length, 2);
    try (FSDataInputStream in = files.open(FILE)) {
      ByteBuffer buffer = ByteBuffer.allocateDirect(3);
      in.readFully(4, buffer);
      equal(buffer.flip(), UTF_8.encode("two"));
      FileRange range = FileRange.createFileRange(0, 3);
      in.readVectored(List.of(range), ByteBuffer::allocate);
      equal(range.getData().get(), UTF_8.encode("one"));
    }
    equal(files.truncate(FILE, 3), true);
    equal(files.getFileChecksum(FILE).getAlgorithmName(), "MD5-of-0MD5-of-512CRC32C");
    fails(FileAlreadyExistsException.class, "/java/file", () -> files.create(FILE, false));
    fails(FileNotFoundException.class, "/none", () -> files.open(new Path("/none")));
  }

  private static void attributes(FileSystem files) throws IOException {
    files.setPermission(FILE, new FsPermission("640"));
    files.setOwner(FILE, "ann", "staff");
    files.setTimes(FILE, 1000, -1);
    FileStatus status = files.listStatus(DIRECTORY)[0];
    equal(status.getPath().toString(), "picket://store/java/file");
    equal(status.getPermission() + " " + status.getOwner() + " " + status.getGroup(), "rw-r----- ann staff");
    equal(List.of(status.getModificationTime(), status.getBlockSize()), List.of(1000L, BLOCK_BYTES));
    files.modifyAclEntries(FILE, AclEntry.parseAclSpec("user:bob:r--", true));
    equal(files.getAclStatus(FILE).getEntries().toString(), "[user:bob:r--, group::r--]");
    files.setXAttr(FILE, "user.colour", "blue".getBytes(UTF_8));
    equal(new String(files.getXAttr(FILE, "user.colour"), UTF_8), "blue");
    equal(files.getContentSummary(DIRECTORY).getLength(), 3L);
  }

  private static void names(FileSystem files, FileContext context) throws IOException {
    Path snapshot = files.createSnapshot(DIRECTORY, "monday");
    Path other = new Path(DIRECTORY, "other");
    files.create(other).close();
    equal(files.rename(other, FILE), false);
    context.rename(other, FILE, Options.Rename.OVERWRITE);
    equal(read(files, FILE), "");
    equal(read(files, new Path(snapshot, "file")), "one");
    files.deleteSnapshot(DIRECTORY, "monday");
    equal(files.delete(DIRECTORY, true), true);
    equal(files.delete(DIRECTORY, true), false);
  }

  public static void main(String[] arguments) throws Exception {
    Configuration settings = new Configuration();
    settings.set("fs.AbstractFileSystem.picket.impl", "picket.hadoop.PicketFs");
    settings.set("fs.picket.master.store", arguments[0]);
    settings.set("fs.picket.sequencer", System.getenv("PICKET_SEQUENCER"));
    settings.set("fs.picket.local.host", "127.0.0.1");
    settings.set("fs.picket.timeout", "120s");
    settings.set("fs.picket.trash", "false");
    settings.set("fs.picket.sync.on.close", "true");
    settings.set("fs.picket.hsync.updates.length.store", "true");
    try (FileSystem files = FileSystem.get(STORE, settings)) {
      streams(files);
      attributes(files);
      names(files, FileContext.getFileContext(STORE, settings));
    }
    settings.set("fs.picket.sequencer", arguments[1]);
    try (FileSystem late = FileSystem.get(URI.create("picket://" + arguments[0]), settings)) {
      fails(IOException.class, "STALE_LOCK", () -> late.mkdirs(DIRECTORY));
      equal(late.exists(DIRECTORY), false);
    }
    System.out.println("passed");
  }
}
