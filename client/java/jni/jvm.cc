#include "client/java/jni/jvm.h"

namespace picket::java {
namespace {

// Set once, before any native method is registered.
jmethodID check_waiting = nullptr;
jmethodID copy_buffer = nullptr;
jmethodID throw_exception = nullptr;

}  // namespace

bool JvmCall::FindCallbacks(JNIEnv* env, jclass natives) {
  check_waiting = env->GetStaticMethodID(natives, "checkWaiting", "(Lpicket/hadoop/Handle;)V");
  if (check_waiting == nullptr) return false;
  copy_buffer = env->GetStaticMethodID(natives, "copy", "(Ljava/nio/ByteBuffer;Ljava/nio/ByteBuffer;I)V");
  if (copy_buffer == nullptr) return false;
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

bool JvmCall::CopyInto(jobject direct, jint offset, const Buffer& bytes) const {
  jobject from = env_->NewDirectByteBuffer(bytes.data(), static_cast<jlong>(bytes.size()));
  if (from == nullptr) return false;
  env_->CallStaticVoidMethod(natives_, copy_buffer, from, direct, offset);
  const bool copied = env_->ExceptionCheck() == JNI_FALSE;
  env_->DeleteLocalRef(from);
  return copied;
}

void JvmCall::Throw(const gateway::JavaException& exception) const {
  if (env_->ExceptionCheck() == JNI_TRUE) return;
  jbyteArray class_name = ArrayOf(exception.class_name);
  jbyteArray message = class_name != nullptr ? ArrayOf(exception.message) : nullptr;
  if (message != nullptr) env_->CallStaticVoidMethod(natives_, throw_exception, class_name, message);
}

}  // namespace picket::java
