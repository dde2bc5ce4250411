// A program written against picket-hadoop.jar of release 0.6.0. It must keep passing unchanged. It runs inside
// `picket lock` on a new cluster without security, where that lock guards /guarded, and /times/12:30 is a directory.
// Arguments: the master's address, and an ended lock's sequencer.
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
import org.apache.hadoop.security.UserGroupInformation;

public final class ReleasedProgram {
  private static final URI STORE = URI.create("picket://store/");
  private static final Path DIRECTORY = new Path("/java");
  private static final Path FILE = new Path(DIRECTORY, "file");
  private static final Path GUARDED = new Path("/guarded");
  private static final Path RESULT = new Path(GUARDED, "file");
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

  private static void withSettings(String master, String ended) throws Exception {
    Configuration settings = new Configuration();
    settings.set("fs.AbstractFileSystem.picket.impl", "picket.hadoop.PicketFs");
    settings.set("fs.picket.master.store", master);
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
    settings.set("fs.picket.sequencer", ended);
    try (FileSystem late = FileSystem.get(URI.create("picket://" + master), settings)) {
      fails(IOException.class, "STALE_LOCK", () -> late.mkdirs(DIRECTORY));
      equal(late.exists(DIRECTORY), false);
    }
  }

  private static FileSystem with(URI store, String key, String value) throws IOException {
    Configuration settings = new Configuration();
    settings.set(key, value);
    return FileSystem.get(store, settings);
  }

  private static void locks(URI store, FileSystem inheriting, String ended) throws Exception {
    try (FSDataOutputStream out = inheriting.create(RESULT)) {
      out.writeBytes("in time");
    }
    try (FileSystem outsider = with(store, "fs.picket.inherit.locks", "false");
        FileSystem late = with(store, "fs.picket.sequencer", ended)) {
      fails(IOException.class, "/held", () -> outsider.create(RESULT));
      fails(IOException.class, "STALE_LOCK", () -> late.create(RESULT));
      equal(outsider.getFileStatus(RESULT).getLen(), 7L);
    }
  }

  private static void workingDirectoryAndColons(URI store, FileSystem files) throws IOException {
    files.setWorkingDirectory(GUARDED);
    try (FileSystem second = FileSystem.get(store, new Configuration())) {
      equal(second == files, false);
      equal(second.getFileStatus(new Path("file")).getLen(), 7L);
    }
    equal(FileContext.getFileContext(store, new Configuration()).getFileStatus(RESULT).getLen(), 7L);
    Path listed = files.listStatus(new Path("/times"))[0].getPath();
    equal(listed.getName(), "12~u003A30");
    equal(files.delete(listed, false), true);
  }

  private static void withDefaults(String master, String ended) throws Exception {
    URI store = URI.create("picket://" + master);
    FileSystem files = FileSystem.get(store, new Configuration());
    locks(store, files, ended);
    workingDirectoryAndColons(store, files);
    FileSystem.closeAllForUGI(UserGroupInformation.getCurrentUser());
    fails(IOException.class, "closed", () -> files.getFileStatus(RESULT));
  }

  public static void main(String[] arguments) throws Exception {
    withSettings(arguments[0], arguments[1]);
    withDefaults(arguments[0], arguments[1]);
    System.out.println("passed");
  }
}
