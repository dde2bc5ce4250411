package picket.hadoop;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.zip.CRC32;
import java.util.zip.CheckedInputStream;

/**
 * Loads the native library: the jar's own, or the file that the system property {@code picket.library} names.
 *
 * <p>A process can have only one copy, because Protobuf takes each message type once, and a JVM gives that copy to one
 * class loader. That loader therefore binds the native methods of all later ones.
 */
final class NativeLibrary {
  private static final String NAME = "libpicket_jni.so";
  private static final String PATH_PROPERTY = "picket.library";
  // As a literal, this is also a lock that all class loaders share.
  private static final String LOADER_PROPERTY = "picket.library.loader";

  /** A thread, so that other class loaders can find it. It only sleeps. */
  private static final class Binder extends Thread implements Consumer<Class<?>> {
    Binder(String name) {
      super(null, null, name, 0, false);
      setDaemon(true);
      setContextClassLoader(null);
    }

    @Override
    public void run() {
      while (true) {
        LockSupport.park();
        interrupted();
      }
    }

    @Override
    public void accept(Class<?> natives) {
      Native.bind(null, natives);
    }
  }

  private static boolean loaded;

  private NativeLibrary() {}

  static void load() throws IOException {
    synchronized (LOADER_PROPERTY) {
      if (loaded) {
        return;
      }
      Object other = System.getProperties().putIfAbsent(LOADER_PROPERTY, String.valueOf(Native.class.getClassLoader()));
      if (other == null) {
        loadFirst();
      } else {
        findBinder(other).accept(Native.class);
      }
      loaded = true;
    }
  }

  @SuppressWarnings("unchecked")
  private static Consumer<Class<?>> findBinder(Object loader) throws IOException {
    String name = copyLibrary(OutputStream.nullOutputStream());
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread instanceof Consumer && thread.getName().equals(name)) {
        return (Consumer<Class<?>>) thread;
      }
    }
    throw new IOException("another build of " + NAME + " is already loaded by the class loader " + loader
        + "; give all jobs of this JVM the same picket-hadoop.jar");
  }

  private static void loadFirst() throws IOException {
    try {
      new Binder(loadFile()).start();
    } catch (IOException | LinkageError e) {
      System.clearProperty(LOADER_PROPERTY);
      throw new IOException("cannot load " + NAME + ": " + e.getMessage() + "; install the package picket-hadoop, and "
          + "if java.io.tmpdir forbids programs, add -D" + PATH_PROPERTY + "=/usr/lib/picket-hadoop/" + NAME, e);
    }
  }

  /** Returns the name of the jar's build. */
  private static String loadFile() throws IOException {
    String given = System.getProperty(PATH_PROPERTY);
    if (given != null) {
      String build = copyLibrary(OutputStream.nullOutputStream());
      System.load(given);
      return build;
    }
    Path directory = Files.createTempDirectory("picket");  // which only this user may enter
    Path file = directory.resolve(NAME).toAbsolutePath();
    try {
      String build = copyLibrary(Files.newOutputStream(file));
      System.load(file.toString());
      return build;
    } finally {
      // These do not throw, which would pass for a failure to load.
      file.toFile().delete();
      directory.toFile().delete();
    }
  }

  /** Closes {@code to}, and returns a name for the build. */
  private static String copyLibrary(OutputStream to) throws IOException {
    CRC32 checksum = new CRC32();
    try (to; InputStream content = NativeLibrary.class.getResourceAsStream(NAME)) {
      if (content != null) {
        new CheckedInputStream(content, checksum).transferTo(to);
      } else if (System.getProperty(PATH_PROPERTY) == null) {
        throw new IOException("the jar does not have it");
      }
    }
    return "picket-library-" + Long.toHexString(checksum.getValue());
  }
}
