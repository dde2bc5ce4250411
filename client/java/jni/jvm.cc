#include "client/java/jni/jvm.h"

namespace picket::java {
namespace {

// Set once, before any native method is registered.
jmethodID check_waiting = nullptr;
jmethodID throw_exception = nullptr;

}  // namespace

bool JvmCall::FindCallbacks(JNIEnv* env, jclass natives) {
  check_waiting = env->GetStaticMethodID(natives, "checkWaiting", "(Lpicket/hadoop/Handle;)V");
  if (check_waiting == nullptr) return false;
  throw_exception = env->GetStaticMethodID(natives, "throwException", "([B[B)V");
  return throw_exception != nullptr;
}

KeepWaiting JvmCall::keep_waiting() const {
  return [this] {
    env_->CallStaticVoidMethod(natives_, check_waiting, handle_);
    return env_->ExceptionCheck() == JNI_FALSE;
  };
}

std::string JvmCall::BytesOf(jbyteArray array) const {
  const jsize size = env_->GetArrayLength(array);
  std::string bytes(static_cast<size_t>(size), '\0');
  env_->GetByteArrayRegion(array, 0, size, reinterpret_cast<jbyte*>(bytes.data()));
  return bytes;
}

jbyteArray JvmCall::ArrayOf(std::string_view bytes) const {
  const auto size = static_cast<jsize>(bytes.size());
  jbyteArray array = env_->NewByteArray(size);
  if (array != nullptr) env_->SetByteArrayRegion(array, 0, size, reinterpret_cast<const jbyte*>(bytes.data()));
  return array;
}

void JvmCall::Throw(const gateway::JavaException& exception) const {
  if (env_->ExceptionCheck() == JNI_TRUE) return;
  jbyteArray class_name = ArrayOf(exception.class_name);
  jbyteArray message = class_name != nullptr ? ArrayOf(exception.message) : nullptr;
  if (message != nullptr) env_->CallStaticVoidMethod(natives_, throw_exception, class_name, message);
}

}  // namespace picket::java
