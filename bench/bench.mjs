// The entry point of `npm run bench`, which bench/README.md describes. Node.js 20 needs TypeScript to be bundled.
import { pathToFileURL } from 'node:url';
import { bundleProgram } from './bundle.mjs';

// Node.js parses these certificates at startup. That slows `node -e 0` and Paddock alike, which flatters every ratio.
delete process.env.NODE_EXTRA_CA_CERTS;

await import(pathToFileURL(bundleProgram()).href);
