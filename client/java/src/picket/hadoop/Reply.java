package picket.hadoop;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Decodes the values of jni/wire.h, one after the other. */
final class Reply {
  private final ByteBuffer bytes;

  Reply(byte[] bytes) {
    this.bytes = ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder());
  }

  long number() {
    return bytes.getLong();
  }

  int integer() {
    return (int) number();
  }

  boolean flag() {
    return number() != 0;
  }

  byte[] bytes() {
    byte[] content = new byte[integer()];
    bytes.get(content);
    return content;
  }

  String text() {
    return new String(bytes(), StandardCharsets.UTF_8);
  }

  <T> List<T> list(Function<Reply, T> item) {
    List<T> items = new ArrayList<>();
    for (int left = integer(); left > 0; left--) {
      items.add(item.apply(this));
    }
    return items;
  }
}
