package picket.hadoop;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.apache.hadoop.HadoopIllegalArgumentException;

/** Encodes values as jni/wire.h describes. The items of an array follow each other, without a length. */
final class Request {
  private static final int MAX_BYTES = 1 << 20;

  private ByteBuffer bytes = ByteBuffer.allocate(256).order(ByteOrder.nativeOrder());

  private Request() {}

  static byte[] of(Object... values) {
    Request request = new Request();
    request.put(values);
    return Arrays.copyOf(request.bytes.array(), request.bytes.position());
  }

  private void put(Object value) {
    if (value instanceof String) {
      put(utf8((String) value));
    } else if (value instanceof byte[]) {
      byte[] content = (byte[]) value;
      room(Long.BYTES + (long) content.length).putLong(content.length).put(content);
    } else if (value instanceof Boolean) {
      put((Boolean) value ? 1 : 0);
    } else if (value instanceof List) {
      Object[] items = ((List<?>) value).toArray();
      put(items.length);
      put(items);
    } else if (value instanceof Object[]) {
      for (Object item : (Object[]) value) {
        put(item);
      }
    } else if (value instanceof Number) {
      room(Long.BYTES).putLong(((Number) value).longValue());
    } else {
      throw new HadoopIllegalArgumentException("a name or another argument is " + value);
    }
  }

  private ByteBuffer room(long size) {
    long needed = bytes.position() + size;
    if (needed > MAX_BYTES) {
      throw new HadoopIllegalArgumentException("the arguments of a call may have at most " + MAX_BYTES + " bytes");
    }
    if (needed > bytes.capacity()) {
      bytes = ByteBuffer.allocate(2 * (int) needed).order(ByteOrder.nativeOrder()).put(bytes.flip());
    }
    return bytes;
  }

  // getBytes would turn half a surrogate pair into '?', and so name another file.
  private static byte[] utf8(String text) {
    for (int at = 0; at < text.length(); at = text.offsetByCodePoints(at, 1)) {
      if (Character.getType(text.codePointAt(at)) == Character.SURROGATE) {
        throw new HadoopIllegalArgumentException("'" + text + "' is not valid Unicode: it has half a surrogate pair");
      }
    }
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
