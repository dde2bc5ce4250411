// The operations of S3, under their own names. Each responds unless it fails. Runs on one executor.
#pragma once

#include "client/gateway/s3/call.h"

namespace picket::gateway::s3 {

class ContentSource;

// ops_buckets.cc
Task<S3Status> ListBuckets(Call& call);
Task<S3Status> CreateBucket(Call& call);
Task<S3Status> HeadBucket(Call& call);
Task<S3Status> DeleteBucket(Call& call);

// ops_absent.cc, for the features that no bucket has
Task<S3Status> GetAbsentConfiguration(Call& call);
Task<S3Status> DeleteAbsentConfiguration(Call& call);
Task<S3Status> GetAbsentObjectLock(Call& call);

// cors.cc
Task<S3Status> GetBucketCors(Call& call);
Task<S3Status> PutBucketCors(Call& call);

// ops_policy.cc
Task<S3Status> GetBucketPolicy(Call& call);
Task<S3Status> PutBucketPolicy(Call& call);
Task<S3Status> GetBucketPolicyStatus(Call& call);

// ops_list.cc
Task<S3Status> ListObjects(Call& call);
Task<S3Status> ListObjectsV2(Call& call);
Task<S3Status> ListObjectVersions(Call& call);
Task<S3Status> ListMultipartUploads(Call& call);

// ops_read.cc
Task<S3Status> GetObject(Call& call);  // also HeadObject
Task<S3Status> GetObjectAttributes(Call& call);

// ops_write.cc
Task<S3Status> PutObject(Call& call);
Task<S3Status> CopyObject(Call& call);
Task<S3Status> UploadPart(Call& call);
Task<S3Status> UploadPartCopy(Call& call);
// PutObject with other content. It adds the response's headers, but does not respond.
Task<S3Status> StoreObject(Call& call, ContentSource& content);

// form_upload.cc
Task<S3Status> PostObject(Call& call);

// ops_delete.cc
Task<S3Status> DeleteObject(Call& call);
Task<S3Status> DeleteObjects(Call& call);

// ops_multipart.cc
Task<S3Status> CreateMultipartUpload(Call& call);
Task<S3Status> ListParts(Call& call);
Task<S3Status> CompleteMultipartUpload(Call& call);
Task<S3Status> AbortMultipartUpload(Call& call);

// ops_tags.cc, for buckets and objects
Task<S3Status> GetTagging(Call& call);
Task<S3Status> PutTagging(Call& call);
Task<S3Status> DeleteTagging(Call& call);

// ops_acl.cc, for buckets and objects
Task<S3Status> GetAcl(Call& call);
Task<S3Status> PutAcl(Call& call);

}  // namespace picket::gateway::s3
