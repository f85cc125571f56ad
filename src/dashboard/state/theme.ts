/** Light or dark: the user's last choice, or else the preference of the system. */

export function applyTheme(): void {
  const preferred = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'
  document.documentElement.dataset['theme'] = localStorage.getItem('theme') ?? preferred
}

export function changeTheme(): void {
  localStorage.setItem('theme', document.documentElement.dataset['theme'] === 'dark' ? 'light' : 'dark')
  applyTheme()
}
