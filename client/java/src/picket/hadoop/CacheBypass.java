package picket.hadoop;

import java.io.IOException;
import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.Map;
import org.apache.hadoop.fs.FileSystem;

/**
 * Keeps Hadoop's cache from handing one job's file system, with its sequencer and credentials, to another job.
 *
 * <p>Only {@link Origin#CACHED} needs this, as after {@code new Configuration(false)}. Hadoop answers the next such
 * {@code get} without reading the configuration or calling this jar, so the cache's private map is replaced.
 */
final class CacheBypass {
  private static final class HidingMap extends HashMap<Object, Object> {
    private static final long serialVersionUID = 1;

    @Override
    public Object get(Object key) {
      Object cached = super.get(key);
      // By name, because other class loaders may have the jar too.
      for (Class<?> type = cached == null ? null : cached.getClass(); type != null; type = type.getSuperclass()) {
        if (type.getName().equals(ConnectedFileSystem.class.getName())) {
          return null;
        }
      }
      return cached;
    }
  }

  private static volatile boolean installed;

  private CacheBypass() {}

  /** Must precede the end of {@code initialize}, after which Hadoop caches the file system. */
  static void install() throws IOException {
    if (installed) {
      return;
    }
    try {
      Object cache = field(FileSystem.class, "CACHE").get(null);
      Field map = field(cache.getClass(), "map");
      synchronized (cache) {
        HidingMap replacement = new HidingMap();
        replacement.putAll((Map<?, ?>) map.get(cache));
        map.set(cache, replacement);
      }
      installed = true;
    } catch (ReflectiveOperationException | RuntimeException e) {
      throw new IOException("picket:// cannot bypass the cache of this Hadoop, so jobs would share their settings; set "
          + Origin.SETTING + " to true", e);
    }
  }

  private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
