// One entry from the JVM: its arrays, its exceptions, and whether its thread still waits.
//
// After a failure an exception is pending, and the entry must return without a further call of JNI.
#pragma once

#include <jni.h>

#include <string>
#include <string_view>

#include "client/gateway/hadoop/java_exception.h"
#include "client/java/jni/interruptible.h"

namespace picket::java {

class JvmCall {
 public:
  // Finds the methods of Native.java that the calls need. False, with an exception, if one is missing.
  static bool FindCallbacks(JNIEnv* env, jclass natives);

  // `handle` is the Handle.java whose closing ends a wait, or null.
  JvmCall(JNIEnv* env, jclass natives, jobject handle) : env_(env), natives_(natives), handle_(handle) {}

  KeepWaiting keep_waiting() const;
  std::string BytesOf(jbyteArray array) const;
  // Null, with an exception, if the JVM has no memory for it.
  jbyteArray ArrayOf(std::string_view bytes) const;
  // False, with an exception, if the direct ByteBuffer cannot take them.
  bool CopyInto(jobject direct, jint offset, const Buffer& bytes) const;
  // Does nothing if an exception is pending, which is then the true cause.
  void Throw(const gateway::JavaException& exception) const;

 private:
  JNIEnv* const env_;
  const jclass natives_;
  const jobject handle_;
};

}  // namespace picket::java
