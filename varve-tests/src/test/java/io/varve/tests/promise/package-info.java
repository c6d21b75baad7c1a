// SPDX-License-Identifier: Apache-2.0
/// What a release promises to its users, and whether this checkout keeps it (see
/// docs/development/releases.md).
package io.varve.tests.promise;
