import js from '@eslint/js';

export default [
  js.configs.recommended,
  {
    files: ['web/*.js'],
    languageOptions: { ecmaVersion: 2022, sourceType: 'module' },
    rules: {
      'no-undef': 'off', // the type checker knows the browser's globals
      eqeqeq: 'error',
      'no-eval': 'error',
      'no-implied-eval': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
      'no-console': 'error',
      // Text from users stays text: nothing is ever parsed as HTML.
      'no-restricted-properties': ['error',
        ...['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'srcdoc', 'write', 'writeln', 'createContextualFragment']
          .map((property) => ({ property, message: 'make elements with h() of dom.js' })),
        ...['localStorage', 'sessionStorage', 'indexedDB', 'cookie']
          .map((property) => ({ property, message: 'only saved.js stores anything' }))],
      'no-restricted-globals': ['error', 'localStorage', 'sessionStorage', 'indexedDB'],
    },
  },
];
