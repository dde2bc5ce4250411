package picket.hadoop;

import java.io.IOException;
import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;

/**
 * Makes each {@code FileSystem.get} of {@code picket://} return a new file system. Hadoop's cache ignores the
 * configuration, so a job would otherwise get another job's sequencer and credentials, or none.
 *
 * <p>A default for {@code fs.picket.impl.disable.cache} is not enough: Hadoop reads that before it has loaded this jar,
 * and a configuration need not load defaults. So the cache's private map is replaced.
 */
final class CacheBypass {
  private static final String SETTING = "fs.picket.impl.disable.cache";

  /** It still holds the newest file system of each user and URI, which keeps their connection open for the next. */
  private static final class HidingMap extends HashMap<Object, Object> {
    private static final long serialVersionUID = 1;

    @Override
    public Object get(Object key) {
      Object cached = super.get(key);
      return cached instanceof ConnectedFileSystem ? null : cached;
    }
  }

  private static volatile boolean installed;

  private CacheBypass() {}

  /** Must precede the end of {@code initialize}, after which Hadoop caches the file system. */
  static void install(Configuration configuration) throws IOException {
    if (installed || configuration.getBoolean(SETTING, false)) {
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
          + SETTING + " to true", e);
    }
  }

  private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
