package picket.hadoop;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** Loads the native library: the jar's own, or the file that the system property {@code picket.library} names. */
final class NativeLibrary {
  private static final String NAME = "libpicket_jni.so";
  private static final String PATH_PROPERTY = "picket.library";
  // System properties are all that class loaders share. A second copy would end the process inside Protobuf, which
  // takes each message type only once.
  private static final String LOADER_PROPERTY = "picket.library.loader";

  private static boolean loaded;

  private NativeLibrary() {}

  static synchronized void load() throws IOException {
    if (loaded) {
      return;
    }
    Object other = System.getProperties().putIfAbsent(LOADER_PROPERTY, String.valueOf(Native.class.getClassLoader()));
    if (other != null) {
      throw new IOException(NAME + " is already loaded by the class loader " + other
          + "; put picket-hadoop.jar on the class path that has Hadoop's jars, and nowhere else");
    }
    try {
      loadFile();
      loaded = true;
    } catch (IOException | LinkageError e) {
      System.clearProperty(LOADER_PROPERTY);
      throw new IOException("cannot load " + NAME + ": " + e.getMessage() + "; install the package picket-hadoop, and "
          + "if java.io.tmpdir forbids programs, add -D" + PATH_PROPERTY + "=/usr/lib/picket-hadoop/" + NAME, e);
    }
  }

  private static void loadFile() throws IOException {
    String given = System.getProperty(PATH_PROPERTY);
    if (given != null) {
      System.load(given);
      return;
    }
    Path directory = Files.createTempDirectory("picket");  // which only this user may enter
    Path file = directory.resolve(NAME).toAbsolutePath();
    try (InputStream content = NativeLibrary.class.getResourceAsStream(NAME)) {
      if (content == null) {
        throw new IOException("the jar does not have it");
      }
      Files.copy(content, file);
      System.load(file.toString());
    } finally {
      // These do not throw, which would pass for a failure to load.
      file.toFile().delete();
      directory.toFile().delete();
    }
  }
}
