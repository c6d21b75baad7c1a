// SPDX-License-Identifier: Apache-2.0

/// Work on several files at the same time.
package io.varve.image.threads;
