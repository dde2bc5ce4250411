// What java_native_test.py cannot say through Driver: threads, buffers, collections and class loaders.

import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileContext;
import org.apache.hadoop.fs.FileRange;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.security.UserGroupInformation;

public final class NativeScenes {
  private static final int SECONDS_MAX = 60;

  /** A call in a thread of its own. */
  public static final class Background {
    private final FutureTask<Object> task;
    private final Thread thread;

    Background(Callable<Object> call) {
      task = new FutureTask<>(call);
      thread = new Thread(task);
      thread.start();
    }

    public boolean isInNativeCode() {
      StackTraceElement[] stack = thread.getStackTrace();
      return stack.length > 0 && stack[0].isNativeMethod() && stack[0].getClassName().equals("picket.hadoop.Native");
    }

    public void interrupt() {
      thread.interrupt();
    }

    /** Throws what the call has thrown. */
    public Object result() throws Throwable {
      try {
        return task.get(SECONDS_MAX, TimeUnit.SECONDS);
      } catch (ExecutionException e) {
        throw e.getCause();
      }
    }
  }

  private NativeScenes() {}

  public static Background startStatus(FileSystem files, Path path) {
    return new Background(() -> files.getFileStatus(path));
  }

  public static Background startAppend(FileSystem files, Path path) {
    return new Background(() -> files.append(path));
  }

  public static Background startRead(FSDataInputStream in) {
    return new Background(in::read);
  }

  public static Background startFlush(FSDataOutputStream out) {
    return new Background(() -> {
      out.hflush();
      return null;
    });
  }

  /** Closes something while four threads use it. Returns the message of the exception that has stopped each. */
  private static List<Object> closeDuring(Closeable closed, Callable<Object> step) throws Throwable {
    CountDownLatch running = new CountDownLatch(4);
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS_MAX);
    List<Background> threads = new ArrayList<>();
    for (long left = running.getCount(); left > 0; left--) {
      threads.add(new Background(() -> {
        try {
          for (step.call(), running.countDown(); System.nanoTime() < end;) {
            step.call();
          }
          return "never stopped";
        } catch (IOException e) {
          return (e.getMessage() == null ? e.getCause() : e).getMessage();
        }
      }));
    }
    running.await(SECONDS_MAX, TimeUnit.SECONDS);
    closed.close();
    List<Object> messages = new ArrayList<>();
    for (Background thread : threads) {
      messages.add(thread.result());
    }
    return messages;
  }

  public static List<Object> closeDuringReads(Closeable closed, FSDataInputStream in) throws Throwable {
    return closeDuring(closed, () -> {
      in.readFully(1, ByteBuffer.allocateDirect(100_000));
      in.seek(0);
      return in.read(new byte[100_000]);
    });
  }

  public static List<Object> closeDuringWrites(Closeable closed, FSDataOutputStream out, byte[] record)
      throws Throwable {
    return closeDuring(closed, () -> {
      out.write(record);
      out.hflush();
      return null;
    });
  }

  /** One read into a buffer that begins inside its memory. A negative position means the stream's own. */
  public static byte[] readBuffer(FSDataInputStream in, long position, int size, boolean direct) throws IOException {
    ByteBuffer whole = direct ? ByteBuffer.allocateDirect(size + 20) : ByteBuffer.allocate(size + 20);
    ByteBuffer buffer = whole.position(7).slice().position(3).limit(3 + size);
    if (position < 0) {
      for (int count = 0; count >= 0 && buffer.hasRemaining();) {
        count = in.read(buffer);
      }
    } else {
      in.readFully(position, buffer);
    }
    return bytesOf(buffer.flip().position(3));
  }

  public static void readReadOnly(FSDataInputStream in) throws IOException {
    in.read(0, ByteBuffer.allocateDirect(1).asReadOnlyBuffer());
  }

  /** Into the mapping of a local file that has been truncated since. */
  public static void readIntoLostMemory(FSDataInputStream in) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile("mapped", "rw")) {
      ByteBuffer mapped = file.getChannel().map(FileChannel.MapMode.READ_WRITE, 0, 8192);
      file.setLength(0);
      in.read(0, mapped);
    }
  }

  public static int readOnce(FSDataInputStream in, long position, int size) throws IOException {
    return in.read(position, new byte[size], 0, size);
  }

  public static List<byte[]> readVectored(FSDataInputStream in, long[] offsets, int size, boolean direct)
      throws Throwable {
    List<FileRange> ranges = Arrays.stream(offsets).mapToObj(at -> FileRange.createFileRange(at, size)).toList();
    in.readVectored(ranges, direct ? ByteBuffer::allocateDirect : ByteBuffer::allocate);
    List<byte[]> read = new ArrayList<>();
    try {
      for (FileRange range : ranges) {
        read.add(bytesOf(range.getData().get(SECONDS_MAX, TimeUnit.SECONDS)));
      }
    } catch (ExecutionException e) {
      throw e.getCause();
    }
    return read;
  }

  private static byte[] bytesOf(ByteBuffer buffer) {
    byte[] bytes = new byte[buffer.remaining()];
    buffer.get(bytes);
    return bytes;
  }

  public static void modifyAcl(FileSystem files, Path path, String entries) throws IOException {
    files.modifyAclEntries(path, AclEntry.parseAclSpec(entries, true));
  }

  public static FSDataOutputStream create(FileContext context, Path path, CreateFlag[] flags) throws IOException {
    return context.create(path, EnumSet.copyOf(Arrays.asList(flags)));
  }

  /** Each has a connection of its own, and no way to close it. */
  public static void forgetContexts(URI uri, Configuration configuration, int count) throws IOException {
    configuration.set("fs.AbstractFileSystem.picket.impl", "picket.hadoop.PicketFs");
    for (int number = 0; number < count; number++) {
      configuration.set("fs.picket.timeout", 100 + number + "s");
      FileContext.getFileContext(uri, configuration).getFileStatus(new Path("/"));
    }
  }

  public static String classOfHadoopsCache() throws ReflectiveOperationException {
    Field cache = FileSystem.class.getDeclaredField("CACHE");
    cache.setAccessible(true);
    Field map = cache.getType().getDeclaredField("map");
    map.setAccessible(true);
    return map.get(cache.get(null)).getClass().getName();
  }

  public static FileSystem getAs(UserGroupInformation user, Configuration configuration) throws Exception {
    return user.doAs((PrivilegedExceptionAction<FileSystem>) () -> FileSystem.get(configuration));
  }

  /** Opens a file with a second copy of the jar. */
  public static void openWithOwnLoader(String jar, Configuration configuration, Path path) throws Throwable {
    ClassLoader withoutPicket = new ClassLoader(NativeScenes.class.getClassLoader()) {
      @Override
      protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (name.startsWith("picket.")) {
          throw new ClassNotFoundException(name);
        }
        return super.loadClass(name, resolve);
      }
    };
    try (URLClassLoader loader = new URLClassLoader(new URL[] {URI.create("file:" + jar).toURL()}, withoutPicket)) {
      Object files = loader.loadClass("picket.hadoop.PicketFileSystem").getConstructor().newInstance();
      try (FileSystem own = (FileSystem) files) {
        own.initialize(FileSystem.getDefaultUri(configuration), configuration);
        own.append(path).close();
        own.open(path).read(ByteBuffer.allocateDirect(1));
      }
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }
}
