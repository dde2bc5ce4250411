#include "client/java/jni/jvm.h"

#include <utility>

namespace picket::java {
namespace {

thread_local const JvmCall* current_call = nullptr;

}  // namespace

JvmCall::JvmCall(JNIEnv* env, jclass natives, jobject handle)
    : env_(env), natives_(natives), handle_(handle), outer_(std::exchange(current_call, this)) {}

JvmCall::~JvmCall() { current_call = outer_; }

bool JvmCall::KeepWaiting() {
  JNIEnv* const env = current_call->env_;
  if (env->ExceptionCheck() == JNI_TRUE) return false;
  current_call->CallBack("checkWaiting", "(Lpicket/hadoop/Handle;)V", current_call->handle_);
  return env->ExceptionCheck() == JNI_FALSE;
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

void JvmCall::CopyOut(std::string_view bytes, jbyteArray array, jobject direct, jint offset) const {
  if (env_->ExceptionCheck() == JNI_TRUE) return;
  const auto size = static_cast<jint>(bytes.size());
  if (array != nullptr) {
    env_->SetByteArrayRegion(array, offset, size, reinterpret_cast<const jbyte*>(bytes.data()));
  } else if (jobject from = env_->NewDirectByteBuffer(const_cast<char*>(bytes.data()), size); from != nullptr) {
    CallBack("copy", "(Ljava/nio/ByteBuffer;Ljava/nio/ByteBuffer;I)V", from, direct, offset);
    env_->DeleteLocalRef(from);
  }
}

void JvmCall::Throw(const hadoop::Exception& exception) const {
  if (env_->ExceptionCheck() == JNI_TRUE) return;
  jbyteArray class_name = ArrayOf(exception.class_name);
  jbyteArray message = class_name != nullptr ? ArrayOf(exception.message) : nullptr;
  if (message != nullptr) CallBack("throwException", "([B[B)V", class_name, message);
}

}  // namespace picket::java
