// SPDX-License-Identifier: Apache-2.0

/// The places that hold a repository's objects: a directory or an S3 bucket.
package io.varve.backup.store;
