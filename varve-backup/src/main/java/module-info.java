// SPDX-License-Identifier: Apache-2.0

/// Backups in restic's repository format, in a directory or an S3 bucket.
@org.jspecify.annotations.NullMarked
// Its users are built after it.
@SuppressWarnings("module")
module io.varve.backup {
  requires static transitive org.jspecify;
  requires transitive io.varve.engine;
  requires com.github.luben.zstd_jni;
  requires org.bouncycastle.provider;
  requires software.amazon.awssdk.auth;
  requires software.amazon.awssdk.awscore;
  requires software.amazon.awssdk.core;
  requires software.amazon.awssdk.http;
  requires software.amazon.awssdk.http.apache5;
  requires software.amazon.awssdk.identity.spi;
  requires software.amazon.awssdk.profiles;
  requires software.amazon.awssdk.regions;
  requires software.amazon.awssdk.retries;
  requires software.amazon.awssdk.retries.api;
  requires software.amazon.awssdk.services.s3;
  requires software.amazon.awssdk.utils;
  requires tools.jackson.databind;

  exports io.varve.backup to
      io.varve.ops;
  exports io.varve.backup.store to
      io.varve.ops;
}
