// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import org.jspecify.annotations.Nullable;

/// How to reach a bucket.
///
/// @param certificates in PEM format, trusted instead of Java's; null for those
/// @param virtualHosted requests name the bucket in the host name, and not in the path
public record S3Settings(
    S3Location location,
    String region,
    S3Credentials credentials,
    @Nullable String certificates,
    boolean virtualHosted) {}
