// One entry from the JVM: its arrays, its exceptions, and whether its thread still waits.
//
// After a failure an exception is pending, and the entry must return without a further call of JNI.
#pragma once

#include <jni.h>

#include <string>
#include <string_view>

#include "client/java/jni/wire.h"

namespace picket::java {

class JvmCall {
 public:
  // `handle` is the Handle.java whose closing ends a wait, or null.
  JvmCall(JNIEnv* env, jclass natives, jobject handle);
  ~JvmCall();
  JvmCall(const JvmCall&) = delete;

  // About the entry that this thread is in. False, with an exception, if it was interrupted or its handle was closed.
  static bool KeepWaiting();
  std::string BytesOf(jbyteArray array) const;
  // Null, with an exception, if the JVM has no memory for it.
  jbyteArray ArrayOf(std::string_view bytes) const;
  // Into the array, or else into the direct ByteBuffer, which may throw. Does nothing if an exception is pending.
  void CopyOut(std::string_view bytes, jbyteArray array, jobject direct, jint offset) const;
  // Does nothing if an exception is pending, which is then the true cause.
  void Throw(const hadoop::Exception& exception) const;

 private:
  // Calls a static method of Native.java. It is looked up each time, because each class loader has its own.
  template <class... Arguments>
  void CallBack(const char* name, const char* signature, Arguments... arguments) const {
    jmethodID method = env_->GetStaticMethodID(natives_, name, signature);
    if (method != nullptr) env_->CallStaticVoidMethod(natives_, method, arguments...);
  }

  JNIEnv* const env_;
  const jclass natives_;
  const jobject handle_;
  const JvmCall* const outer_;
};

}  // namespace picket::java
