// SPDX-License-Identifier: Apache-2.0

/// Administration of pools and jobs.
package io.varve.engine.internal.admin.core;
