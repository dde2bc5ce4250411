// The Java side of hadoop.py. Reads one JSON request per line, calls the method that it names, and prints one response.
//
// Arguments: a number becomes any numeric type; a string becomes a String, Path, URI, FsPermission (octal) or enum
// constant; a list becomes an array. Results: arrays, collections and remote iterators become lists, enum constants
// become their names, and other objects stay here behind a handle.

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.security.PrivilegedExceptionAction;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsShell;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.RemoteIterator;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.client.HdfsDataOutputStream;
import org.apache.hadoop.ipc.RemoteException;
import org.apache.hadoop.security.Credentials;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.hadoop.shaded.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.hadoop.util.ToolRunner;

public final class Driver {
  private static final Object NO_MATCH = new Object();
  private static final List<Object> handles = new ArrayList<>();
  private static final Configuration base = new HdfsConfiguration();

  public static void main(String[] unused) throws IOException {
    base.size();  // Parses the XML files once; copies inherit the result.
    ObjectMapper json = new ObjectMapper();
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream responses = System.out;
    System.setOut(System.err);
    for (String line; (line = requests.readLine()) != null; ) {
      Map<?, ?> request = json.readValue(line, Map.class);
      Map<String, Object> response;
      try {
        Object result = call(request.get("target"), (String) request.get("method"), (List<?>) request.get("arguments"));
        response = Collections.singletonMap("value", encode(result));
      } catch (Exception error) {
        response = Map.of("error", describe(error instanceof InvocationTargetException ? error.getCause() : error));
      }
      responses.writeBytes(json.writeValueAsBytes(response));
      responses.println();
      responses.flush();
    }
  }

  public static FileSystem fileSystem(URI uri, UserGroupInformation user, String[] settings) throws Exception {
    Configuration configuration = new Configuration(base);
    for (int i = 0; i < settings.length; i += 2) configuration.set(settings[i], settings[i + 1]);
    PrivilegedExceptionAction<FileSystem> open = () -> FileSystem.newInstance(uri, configuration);
    return user.doAs(open);
  }

  public static Credentials credentials(String tokenFile) throws IOException {
    return Credentials.readTokenStorageFile(new java.io.File(tokenFile), base);
  }

  /** Returns the exit code, standard output and standard error. */
  public static List<Object> shell(UserGroupInformation caller, String[] arguments, byte[] input) throws Exception {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    PrintStream log = System.err;
    System.setIn(new ByteArrayInputStream(input));
    System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
    System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
    try {
      PrivilegedExceptionAction<Integer> run = () -> ToolRunner.run(new FsShell(new Configuration(base)), arguments);
      int code = caller.doAs(run);
      return List.of(code & 0xff, out.toByteArray(), err.toString(StandardCharsets.UTF_8));
    } finally {
      System.setOut(log);
      System.setErr(log);
      FileSystem.closeAllForUGI(caller);  // so that the next line's -D options take effect
    }
  }

  public static void hsync(HdfsDataOutputStream stream, HdfsDataOutputStream.SyncFlag flag) throws IOException {
    stream.hsync(java.util.EnumSet.of(flag));
  }

  /** A positioned read, whose buffer cannot be passed by reference. */
  public static byte[] readFully(FSDataInputStream stream, long position, int length) throws IOException {
    byte[] bytes = new byte[length];
    stream.readFully(position, bytes);
    return bytes;
  }

  private static Object call(Object target, String name, List<?> arguments) throws Exception {
    Object self = target instanceof Integer handle ? handles.get(handle) : null;
    Class<?> type = self == null ? Class.forName((String) target) : self.getClass();
    List<Executable> overloads = new ArrayList<>(Arrays.asList(type.getMethods()));
    overloads.removeIf(method -> !method.getName().equals(name));
    if (name.equals("new")) overloads.addAll(Arrays.asList(type.getConstructors()));
    overloads.sort(Comparator.comparing(Executable::toString));  // Reflection promises no order.
    for (Executable overload : overloads) {
      if (overload.getParameterCount() != arguments.size()) continue;
      Object[] values = new Object[arguments.size()];
      Arrays.setAll(values, i -> decode(arguments.get(i), overload.getParameterTypes()[i]));
      if (Arrays.stream(values).anyMatch(value -> value == NO_MATCH)) continue;
      overload.trySetAccessible();
      return overload instanceof Method method ? method.invoke(self, values)
                                               : ((Constructor<?>) overload).newInstance(values);
    }
    throw new NoSuchMethodException(type.getName() + "." + name + " for these " + arguments.size() + " arguments");
  }

  private static Object decode(Object value, Class<?> type) {
    if (value == null) return type.isPrimitive() ? NO_MATCH : null;
    if (value instanceof Boolean && type == boolean.class) return value;
    if (value instanceof Number number) {
      if (type == long.class) return number.longValue();
      if (type == int.class && value instanceof Integer) return value;
      if (type == short.class) return number.shortValue();
    } else if (value instanceof String text) {
      if (type == Path.class) return new Path(text);
      if (type == URI.class) return URI.create(text);
      if (type == FsPermission.class) return new FsPermission(Short.parseShort(text, 8));
      for (Object constant : type.isEnum() ? type.getEnumConstants() : new Object[0]) {
        if (((Enum<?>) constant).name().equals(text)) return constant;
      }
    } else if (value instanceof List<?> list && type.isArray()) {
      Object array = Array.newInstance(type.getComponentType(), list.size());
      for (int i = 0; i < list.size(); i++) {
        Object item = decode(list.get(i), type.getComponentType());
        if (item == NO_MATCH) return NO_MATCH;
        Array.set(array, i, item);
      }
      return array;
    } else if (value instanceof Map<?, ?> map) {
      value = map.containsKey("bytes") ? Base64.getDecoder().decode((String) map.get("bytes"))
                                       : handles.get((Integer) map.get("handle"));
    }
    return type.isInstance(value) ? value : NO_MATCH;
  }

  private static Object encode(Object value) throws IOException {
    if (value == null || value instanceof Boolean || value instanceof Number || value instanceof String) return value;
    if (value instanceof Enum<?> constant) return constant.name();
    if (value instanceof byte[] bytes) return Map.of("bytes", Base64.getEncoder().encodeToString(bytes));
    if (value instanceof Object[] array) return encode(Arrays.asList(array));
    List<Object> list = new ArrayList<>();
    if (value instanceof Collection<?> collection) {
      for (Object item : collection) list.add(encode(item));
      return list;
    }
    if (value instanceof RemoteIterator<?> iterator) {
      while (iterator.hasNext()) list.add(encode(iterator.next()));
      return list;
    }
    if (value instanceof Map<?, ?> map) {
      Map<String, Object> entries = new HashMap<>();
      for (Map.Entry<?, ?> entry : map.entrySet()) entries.put(entry.getKey().toString(), encode(entry.getValue()));
      return Map.of("map", entries);
    }
    handles.add(value);
    return Map.of("handle", handles.size() - 1);
  }

  private static Map<String, Object> describe(Throwable error) {
    StringWriter trace = new StringWriter();
    error.printStackTrace(new PrintWriter(trace));
    List<String> classes = new ArrayList<>();
    for (Class<?> type = error.getClass(); type != null; type = type.getSuperclass()) classes.add(type.getSimpleName());
    String name = error instanceof RemoteException remote ? remote.getClassName() : error.getClass().getName();
    return Map.of("classes", classes, "name", name, "message", String.valueOf(error.getMessage()), "trace",
                  trace.toString());
  }
}
